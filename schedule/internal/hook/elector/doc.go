// Package elector answers one question: does this replica lead, so that it may run a tick?
//
// It implements schedule.Elector, which documents the behavior. A campaign holds the lease in the
// background. At each tick, [Elector.IsLeader] has a majority confirm the lease, and then store the
// time. Package takeover decides the calls that wait for a leader, and when to warn of an idle one.
// A leader that was never used gives way to a standby whose job is due; see handOver.
//
// There is no leader for two round trips after Resign or Close, and until the lease expires after a
// crash. The next leader then starts nothing until its own clock is more than the guard past what
// the previous leader's clock showed at its last run, of any job. A clock that is over a minute
// ahead delays no successor, so its ticks can run twice; see confirm.lua in package script.
//
// gocron counts an interval from the start of each replica, and shows an elector no schedule. So
// nothing here can align it: if an hourly job ran at 09:00 and the replicas are replaced at 09:50,
// it next runs at 10:50. On an older standby, it can run as soon as the guard has passed.
package elector
