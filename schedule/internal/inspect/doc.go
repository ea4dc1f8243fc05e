// Package inspect answers one question: what may package status see of a Scheduler?
//
// Package schedule fills in a [Scheduler], and package status gets it from sealed.Open. So this
// package, and those that it imports, may import neither.
package inspect
