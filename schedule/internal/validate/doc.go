// Package validate answers one question: how is an invalid argument reported?
//
// It imports no other package of the scheduler, so all of them can use it.
package validate
