// Package inspect answers one question: what may package status see of a Scheduler or an Elector?
//
// Package schedule fills in a [Scheduler] or an [Elector], and package status gets it from
// sealed.Open. So this package, and those that it imports, may import neither package.
package inspect
