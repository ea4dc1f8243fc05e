// Package model checks whether the protocol is safe, and whether each of its rules is needed. It
// holds a table of checks. Each check explores every run of a small model of the protocol, within
// bounds: all message orders, all crashes and all restarts.
//
// The models do not run the product's code. A rule needs no switch here if the search on the real
// code (internal/testing/scenes/search) catches its removal.
//
// There are nine models, each for one guarantee:
//
//	fencing     each holder gets a larger fencing token than the previous holder
//	guard       a node that lost a lock does not vote for another client while the lock may be valid
//	late        a tick whose Grace has passed is run or reported, once
//	leader      under an Elector, a tick starts at most once, and an outage leaves no mark
//	lists       while the list of nodes changes, no client overlooks a lock, a tick or a pause
//	replicas    a node with Redis replicas does not vote twice after a failover
//	request     Trigger and Rerun cause at most one run, and their answers are true
//	tick        a tick runs at most once, and it does run if it certainly has not run yet
//	vote        contention ends with one winner, never two
//
// Each model has a struct Rules with one switch for each of its rules. A row of the table
// names a model, its rules, its bounds and the expected outcome. The outcome is one of:
//
//   - The guarantee holds, in a given number of states.
//   - The guarantee is violated.
//   - A given number of states are stuck: the goal can no longer be reached from them.
//
// For every rule, one row disables only that rule and expects a failure, which shows that the rule
// is needed. A row's name has the form "model/bounds" or "model/bounds/changed rule". Its label,
// such as T2, is defined in the model's package comment, or by a field of its Rules.
//
//	make model
//	go -C integration run ./model/cmd/model -v -row "guard/flush/new by its uptime"
//
// The second command prints a shortest run that violates the guarantee with that changed rule. The
// tests of this package check the smaller rows.
//
// # Limits
//
// A row that holds has covered every run within its bounds: three nodes (also five in vote), two or
// three clients or replicas, a TTL of one to three time units, and one or two faults of each kind.
// It says nothing about larger runs. Most known violations take only a few steps, but some need a
// fourth server or a second failover. So when you change a model, raise its bounds once.
//
// The models do not cover:
//
//   - clocks that drift or step
//   - clients with different MaxTTLs
//   - Resume
//   - fencing counters that expire, and Admit
//   - more than two restarts
//   - snapshots of tick records
//   - Pause and Cancel, and the run lock and pruned ticks in request
//   - the Elector's guard, and how it tells for which tick gocron asks
//
// The models also simplify:
//
//   - In fencing and tick, a validity may end at any moment instead of by a clock.
//   - In tick, an acquire for an abandoned claim never arrives.
//   - In request, a claim gets no grant after it has decided, and tokens grow despite restarts.
//   - In lists, there is one write in each run, and it is atomic. Lists have up to seven nodes.
//   - In vote, the keys of a dead contender never expire.
//   - In replicas, the operator keeps the rules of the manual. Its package comment has more.
//
// # Findings
//
//   - tick: an acquire may still be granted while its claim is being committed ("late grants"). A
//     replica with a majority of commits must then check that its claim is still valid before it
//     runs the tick. Otherwise two replicas can run the same tick with no fault other than slow
//     messages.
//   - guard: the clock must run until 11 to show that a quarantine of MaxTTL plus the lag is safe
//     for a pair of servers. Within a bound of 9, client B cannot get a grant.
//   - replicas: when the number of servers falls, the ticks of the pause must not be caught up. The
//     address may have led to a promoted server for a while, and then have been rolled back.
//   - fencing: a raise uses the largest reply. The token is a number that a majority returned or
//     was raised to. A repair is an acquire that proposes the token. The floor is exactly MaxTTL
//     after the start of a dataset.
package model
