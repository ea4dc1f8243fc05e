// Package inspect answers one question: what may package status see of a Scheduler or an Elector?
//
// Package schedule fills in a [Scheduler] or an [Elector], and package status gets it from
// sealed.Open. So this package, and those that it imports, may import neither package.
//
// All handlers of a Scheduler share one [Cache]. It reads the nodes at most once a second, and
// never without a request. A request waits briefly for the read, and otherwise gets the previous
// result. The handlers of an Elector also share an [Election], with the same rules. The command
// reads an election here too, so both agree. A read writes nothing, and so counts as no tick.
//
// A background loop would read all jobs without a viewer, and would need a Close. The page polls,
// because an open stream would block the Shutdown of an http.Server.
package inspect
