// Package change tests that a running service can change its Redis nodes, as described in
// docs/changing-nodes.md. It needs redis-server but no containers: make integration SUITE=change.
//
// A scene starts redis-server processes and replica processes (testdata/replica). The replicas
// contend for a lock and run jobs. The test acts as the operator: it asks the planner for the
// deploys, rolls them out, and asks "quorumlock lists" when it may go on.
//
// At the end a judge checks the replicas' events, in the order of the machine's clock: no two
// holders, growing tokens, and each tick run once or reported. No check depends on speed, so a busy
// machine only makes more ticks missed and reported.
package change
