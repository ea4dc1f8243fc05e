// Command quorumlock shows the state of nodes, locks and scheduled jobs, acts on them, and plans a
// change of the nodes. "quorumlock -help" lists its commands, flags and exit statuses. "go run"
// turns every failure into status 1, so install the command for use in scripts. The module is not
// published yet, so do that from the root of a checkout:
//
//	go install ./redlock/cmd/quorumlock
//	quorumlock -addrs a:6379,b:6379,c:6379 -prefix shop: nodes
//
// The command talks only to the nodes, so it works while your service is down. Only run, rerun,
// rerun-all and drop need a replica. It cannot say how many clients wait for a lock, or whether a
// holder is still working. Only admit changes a node's MaxTTL or when the node votes.
//
// # Commands
//
//   - nodes shows each node's clock minus this machine's as CLOCK, and the largest MaxTTL of its
//     clients as MAXTTL. It exits with 4 if less than a majority votes, as under an unused prefix.
//   - inspect, watch and free take a lock's name. A running job holds the lock ql:run:JOB. Free a
//     lock only if its holder is dead.
//   - run is Trigger in package schedule, and drop is DropCatchUp.
//   - pause needs "--" before a reason with a word that starts with "-".
//   - rerun-all -yes waits ten minutes for each result, or longer if the job's runs take longer. It
//     exits with 1 if a tick did not succeed, was left out, or was skipped because of a rerun.
//
// # JSON
//
// With -json, names are not shortened, and errors go to standard error as text. These keys appear
// only if they apply:
//
//   - A job has pause, with since, by and reason. With WithExactlyOnce it has exactly_once,
//     owed_ticks, oldest_owed and owed_cause.
//   - A tick has manual, rerun, waits_for_run, owed, next_retry and the time given_up. The cause of
//     a missed tick is source, slot or quorum.
//   - A list has joining, off and unsafe_with. A planned deploy has joining, warnings and
//     pauses_locks, and the nodes to empty, admit and reset before it.
//
// An action's outcome is recorded, started, unknown, or ambiguous with candidates. After any other
// error, no object is printed.
//
// For each tick, rerun-all -yes prints the outcome done, failed, not_started, unknown, taken (by
// another run) or skipped (due during a rerun). A line with count and last_time stands for ticks
// that were left out; a dry run gives the reason in left_out.
package main
