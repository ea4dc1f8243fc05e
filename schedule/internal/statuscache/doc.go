// Package statuscache answers one question: what have the nodes last said, for the status handlers?
//
// All handlers of a Scheduler share one [Cache]. It reads the nodes at most once a second, and
// never without a request. A request waits briefly for the read, and otherwise gets the previous
// result. Of the scheduler's packages, it imports only timeline.
package statuscache
