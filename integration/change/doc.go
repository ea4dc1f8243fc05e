// Package change tests that a running service can change its Redis nodes, as described in
// docs/changing-nodes.md. It needs redis-server but no containers: make integration SUITE=change.
//
// A scene starts redis-server processes and replica processes (testdata/replica). The replicas
// contend for a lock and run jobs. The test acts as the operator: it asks the planner for the
// deploys, rolls them out, and asks "quorumlock lists" when it may go on.
//
// All replicas of a scene write their events to one pipe, which orders the events without a clock.
// At the end a judge checks them: no two holders, growing tokens, and each tick run once or
// reported. No check depends on speed, so a busy machine only makes more ticks missed and reported.
package change
