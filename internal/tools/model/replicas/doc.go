// Package replicas models one node of the quorum that has Redis replicas: up to four servers, of which
// any may be promoted while the old primary lives on and clients still reach both. What must not be
// is that the node's word stands for two holders at once (protocol review, G3).
//
// Only primaries are asked. A server that is promoted has a new memory, which nobody has admitted
// yet, and the locks that it has copied. One that restarts with its data has the same.
//
// In reading order: config.go, state.go, speak.go (what clients get of a primary), faults.go.
package replicas
