// Package statuscache answers one question: what have the nodes last said, for the status handlers?
//
// All handlers of a Scheduler share one [Cache]. It reads the nodes at most once a second, and
// never without a request. A request waits briefly for the read, and otherwise gets the previous
// result. The handlers of an Elector also share an [Election], with the same rules.
//
// A background loop would read all jobs without a viewer, and would need a Close. The page polls,
// because an open stream would block the Shutdown of an http.Server.
package statuscache
