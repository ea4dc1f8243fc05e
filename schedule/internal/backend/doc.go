// Package backend answers one question: what does the scheduler need from a redlock.Client?
//
// This package imports no other package of the scheduler.
package backend
