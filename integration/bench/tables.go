package main

import (
	"fmt"
	"time"

	"github.com/quorumlock/quorumlock/integration/bench/internal/peers"
	"github.com/quorumlock/quorumlock/integration/bench/internal/report"
	"github.com/quorumlock/quorumlock/integration/bench/internal/stats"
)

// The texts in this file also appear in docs/benchmarks.md. After changing one, run "make bench" or
// make the same change there.

var setupNotes = []string{
	"Servers and clients share one machine and compete for its CPUs. Ratios carry over to other" +
		" machines better than times do.",
	"quorumlock runs with its defaults: restart guard, clock checks, fencing tokens and renewal" +
		" are on. The benchmark calls `Admit`, so new nodes vote at once. Under load, quorumlock" +
		" asks a majority first, and never sends a lock to the other nodes if it is released" +
		" within milliseconds (docs/adr/0012-a-majority-first.md).",
	"redsync asks all nodes. It runs on go-redis with the default pool, or with 1,024 connections" +
		" per node when delay is added. \"fail-fast\" means `WithFailFast(true)`. Except when" +
		" waiting for a holder, both variants use `WithTries(1)`.",
	"rueidislock takes a majority of three keys on one node, and redislock takes one key on one" +
		" node. They do less work, and lose their locks if that node fails. For a fair comparison," +
		" the hand-off table also has quorumlock on one node.",
	"gocron-redis-lock runs redsync on one node. It uses `WithTries(1)` as in its README, so a" +
		" replica that does not get the lock skips the tick. It is left out of hand-offs, which" +
		" need waiting, and out of elections, which need several nodes.",
	"\"bare scripts\" are baselines: quorumlock's Lua scripts in full batches, without any" +
		" library logic. \"all nodes\" and \"majority\" run a loop for each node that waits for no" +
		" other node. \"blocking callers\" also uses a majority, but each caller waits for its" +
		" replies, as it would with a library. Its requests are batched while a node is busy; with" +
		" added delay, several batches can be in flight.",
	"Rows with a dead or frozen node use five separate nodes. The fault begins before the client" +
		" connects, and lasts for the whole run.",
}

// tables returns the targets, followed by a table for each workload that was run.
func (r *results) tables() []report.Table {
	var all []report.Table
	for _, t := range []report.Table{
		r.targetTable(), r.pairTable(), r.handoffTable(), r.waitTable(), r.electionTable(),
		r.holdTable(), r.burstTable(), r.tickTable(), r.idleTable(), r.outageTable(),
		r.clusterPairTable(), r.clusterCapacityTable(), r.fleetTable(), r.schedulers.Table(),
	} {
		if len(t.Rows) > 0 {
			all = append(all, t)
		}
	}
	return all
}

func (r *results) targetTable() report.Table {
	t := report.Table{
		Title: "Targets",
		Method: "The project's targets, and the results of this run. Each ratio is the median of" +
			" the per-round ratios. \"redsync\" means the faster of its two variants in each round.",
		Columns: []report.Column{
			{Name: "target", Text: true}, {Name: "measured"}, {Name: "result", Text: true},
			{Name: "baseline", Text: true, Help: "the same figure without any library, from the" +
				" same run. It shows what the nodes and the network allow."},
		},
	}
	for _, target := range r.targets() {
		t.Add(target.text, target.value(), target.result(), target.baseline)
	}
	return t
}

func (r *results) pairTable() report.Table {
	t := report.Table{
		Title: "Lock and unlock without contention",
		Method: fmt.Sprintf("A pair is one lock and its unlock. All callers are in one process,"+
			" and each uses its own lock name. The libraries take turns for %v each, in %d rounds.",
			r.suite.lockUnlockDuration, r.suite.rounds),
		Columns: []report.Column{
			{Name: "nodes"}, {Name: "callers"}, {Name: "library", Text: true},
			{Name: "time/pair", Help: "elapsed time divided by the pairs of all callers, in the" +
				" median round. The next two columns show the fastest and the slowest round."},
			{Name: "fastest"}, {Name: "slowest"},
			{Name: "relative time", Help: "this row's time divided by quorumlock's. Above 1x," +
				" quorumlock is faster."},
			{Name: "allocs", Help: "allocations per pair in the whole process, including" +
				" background work. The next column shows their bytes."},
			{Name: "bytes"},
			{Name: "commands", Help: "commands per pair that clients sent to all replying nodes." +
				" A script call counts once, and can carry many locks. quorumlock ends each" +
				" pipeline that takes locks with HGET and INFO for the restart guard, so a single" +
				" pair costs four commands on each node that it asks."},
			{Name: "failed"},
		},
	}
	if r.hasDelayedPairs() {
		t.Columns = append(t.Columns,
			report.Column{Name: "added delay", Help: "per round trip, half in each direction. All" +
				" libraries use the same delaying dialer."},
			report.Column{Name: "vs. ideal", Help: "time/pair divided by the ideal time, which is" +
				" two round trips shared by all callers."})
	}
	for _, p := range r.pairs {
		for i, name := range p.names {
			s, took := p.samples[i], stats.Summarize(p.times(name))
			row := []string{fmt.Sprint(p.params.nodes), fmt.Sprint(p.params.callers), name,
				millis(took.Median), millis(took.Min), millis(took.Max),
				optionalRatio(stats.Ratio(p.times(ourName), p.times(name))),
				medianText(s, 0, func(s pairSample) float64 { return s.allocs }),
				medianText(s, 0, func(s pairSample) float64 { return s.bytes }),
				medianText(s, 2, func(s pairSample) float64 { return s.commands }),
				fmt.Sprint(p.failed(i))}
			if p.params.delay > 0 {
				row = append(row, p.params.delay.String(), optionalRatio(p.ratioToIdeal(name)))
			}
			t.Add(row...)
		}
	}
	return t
}

func (r *results) handoffMethod() string {
	return fmt.Sprintf("One lock passes between callers in several processes, and each holder"+
		" releases it at once. There are %d nodes and %d rounds of %v. A caller that has released"+
		" the lock asks again only after another caller has held it. A parent process signals"+
		" that through two pipes, which took %v. Meanwhile there is one waiter fewer, which costs"+
		" faster libraries more. redsync retries after 50 to 250 ms. redislock has no default, so"+
		" the benchmark sets %v. The relay is the baseline for waiters that are notified: the"+
		" holder deletes the key on three nodes and notifies a fixed successor in the same script,"+
		" and the successor then sets the key.", defaultNodes, r.suite.rounds,
		r.suite.handoffDuration, r.pipeRTT.Round(time.Microsecond), peers.RedislockRetryInterval)
}

func (r *results) handoffTable() report.Table {
	t := report.Table{
		Title: "Hand-off of one lock", Method: r.handoffMethod(),
		Columns: []report.Column{
			{Name: "waiters"},
			{Name: "clients", Help: "each has its own connections. Callers are spread over the" +
				" clients, and clients over the processes."},
			{Name: "processes"}, {Name: "library", Text: true},
			{Name: "hand-offs/s"}, {Name: "min"}, {Name: "max"},
			{Name: "relative time", Help: "this row's time per hand-off divided by quorumlock's." +
				" Above 1x, quorumlock is faster."},
			{Name: "p50", Help: "hand-off latency, from the Unlock call to the next holder's" +
				" return from Lock, on a clock that all processes share. Both p50 and p99 are" +
				" medians over the rounds."},
			{Name: "p99"}, {Name: "commands/hand-off"}, {Name: "failed"},
			{Name: "added delay", Help: "per round trip, added by a proxy in front of each node."},
			{Name: "round trip", Help: "of a single PING over the same network."},
			{Name: "p50 in round trips"},
		},
	}
	for _, h := range r.handoffs {
		for i, lib := range h.libraries {
			s, p50 := h.samples[i], stats.Median(h.p50(lib.Name))
			rate := stats.Summarize(
				stats.Column(s, func(s handoffSample) float64 { return s.perSecond }))
			var failed int64
			for _, sample := range s {
				failed += sample.failed
			}
			t.Add(fmt.Sprint(h.params.waiters), fmt.Sprint(h.params.clients),
				fmt.Sprint(min(r.suite.processes, h.params.clients)), lib.Name,
				fixed(rate.Median, 0), fixed(rate.Min, 0), fixed(rate.Max, 0),
				optionalRatio(stats.Ratio(h.seconds(ourName), h.seconds(lib.Name))),
				millis(p50), millis(stats.Median(h.p99(lib.Name))),
				medianText(s, 1, func(s handoffSample) float64 { return s.commands }),
				fmt.Sprint(failed), h.params.delay.String(), millis(h.rtt),
				fixed(float64(p50)/float64(max(h.rtt, 1)), 1))
		}
	}
	return t
}

func (r *results) waitTable() report.Table {
	t := report.Table{
		Title: "Waiting",
		Method: fmt.Sprintf("One client holds the lock while the others wait for it. There are %d"+
			" processes and %d rounds of %v.", r.suite.processes, r.suite.rounds,
			r.suite.waitDuration),
		Columns: []report.Column{
			{Name: "waiters"}, {Name: "library", Text: true},
			{Name: "commands", Help: "per waiter and second, including the holder's renewals."},
			{Name: "min"}, {Name: "max"}, {Name: "cores", Help: "used by all processes together."},
		},
	}
	for _, w := range r.waits {
		for i, lib := range w.libraries {
			rate := stats.Summarize(w.commands(i))
			t.Add(fmt.Sprint(w.waiters), lib.Name,
				fixed(rate.Median, 2), fixed(rate.Min, 2), fixed(rate.Max, 2),
				medianText(w.samples[i], 3, func(s waitSample) float64 { return s.cores }))
		}
	}
	return t
}

func (r *results) electionTable() report.Table {
	t := report.Table{
		Title: "Elections",
		Method: fmt.Sprintf("Several clients each make one attempt to take the same lock at the"+
			" same moment, on %d nodes. The winner keeps the lock until every client has its"+
			" answer.", defaultNodes),
		Columns: []report.Column{
			{Name: "delay", Text: true, Help: "random, for every message in each direction."},
			{Name: "contenders"}, {Name: "library", Text: true}, {Name: "elections"},
			{Name: "no winner"}, {Name: "two winners"},
			{Name: "p50", Help: "from the start to the winner's answer."}, {Name: "p99"},
		},
	}
	for _, e := range r.elections {
		for i, lib := range e.libraries {
			tally := e.tallies[i]
			t.Add(fmt.Sprintf("0 to %v", e.maxDelay), fmt.Sprint(e.contenders), lib.Name,
				fmt.Sprint(tally.elections), fmt.Sprint(tally.noWinner),
				fmt.Sprint(tally.severalWinners), millis(stats.Quantile(tally.timesToWin, 0.5)),
				millis(stats.Quantile(tally.timesToWin, 0.99)))
		}
	}
	return t
}

func (r *results) holdTable() report.Table {
	t := report.Table{
		Title: "Held locks",
		Method: fmt.Sprintf("One client holds the locks on %d nodes, with a TTL of %v. A lock is"+
			" renewed every third of the TTL, and the measurement covers two renewals of each.",
			defaultNodes, r.suite.holdTTL),
		Columns: []report.Column{
			{Name: "locks"}, {Name: "bytes", Help: "heap per lock."},
			{Name: "goroutines", Help: "how many more there are than with 1 % of the locks."},
			{Name: "renewals"}, {Name: "commands/renewal"},
			{Name: "cores", Help: "used by the client process."},
			{Name: "max lag", Help: "from the time a renewal is due until it has a quorum."},
			{Name: "lost"}, {Name: "held at the end"},
		},
	}
	for _, h := range r.holds {
		t.Add(fmt.Sprint(h.locks), fixed(h.bytes, 0), fmt.Sprint(h.goroutines),
			fmt.Sprint(h.renewals), fixed(h.commands, 2), fixed(h.cores, 2), millis(h.maxLag),
			fmt.Sprint(h.lost), fmt.Sprint(h.held))
	}
	return t
}

func (r *results) burstTable() report.Table {
	t := report.Table{
		Title: "Many jobs due at once",
		Method: fmt.Sprintf("Replicas in one process have the same jobs, all due at the same time."+
			" Each replica has its own client and scheduler. A run takes %v, and there are %d"+
			" rounds. quorumlock uses its Scheduler with OverlapAllow on %d nodes."+
			" gocron-redis-lock uses gocron's WithDistributedLocker on one node.",
			burstRunTime, r.suite.burstRounds, defaultNodes),
		Columns: []report.Column{
			{Name: "replicas"}, {Name: "jobs"}, {Name: "library", Text: true},
			{Name: "last start", Help: "from the scheduled time until the last job starts, in the" +
				" median round. The next two columns show the fastest and the slowest round."},
			{Name: "fastest"}, {Name: "slowest"}, {Name: "median start"},
			{Name: "commands/tick", Help: "from all replicas to all nodes."},
			{Name: "by winner", Help: "commands of the replica that ran the job, if there is only" +
				" one job. The next column shows the mean of the other replicas."},
			{Name: "by loser"},
			{Name: "min runs", Help: "runs on the replica that got the fewest. The next column" +
				" shows the replica that got the most."},
			{Name: "max runs"},
			{Name: "missing", Help: "jobs that did not run, in all rounds. gocron-redis-lock" +
				" misses a job if every replica's attempt times out, which happens after 0.4 s" +
				" (redsync's expiry of 8 s times its factor of 0.05)."},
			{Name: "repeated", Help: "extra runs, in all rounds. gocron-redis-lock releases the" +
				" lock when the run ends, so a replica that asks later runs the job again."},
		},
	}
	for _, b := range r.bursts {
		s := b.samples
		last := stats.Summarize(
			stats.Column(s, func(s burstSample) time.Duration { return s.last }))
		var missing, repeated int
		for _, sample := range s {
			missing, repeated = missing+sample.missing, repeated+sample.repeated
		}
		winner, loser := "-", "-"
		if b.params.jobs == 1 {
			winner = medianText(s, 0, func(s burstSample) float64 { return s.winner })
			loser = medianText(s, 0, func(s burstSample) float64 { return s.loser })
		}
		t.Add(fmt.Sprint(b.params.replicas), fmt.Sprint(b.params.jobs), b.name,
			millis(last.Median), millis(last.Min), millis(last.Max),
			millis(stats.MedianOf(s, func(s burstSample) time.Duration { return s.p50 })),
			medianText(s, 1, func(s burstSample) float64 { return s.commands }), winner, loser,
			medianText(s, 0, func(s burstSample) float64 { return float64(s.minRuns) }),
			medianText(s, 0, func(s burstSample) float64 { return float64(s.maxRuns) }),
			fmt.Sprint(missing), fmt.Sprint(repeated))
	}
	return t
}

func (r *results) tickTable() report.Table {
	t := report.Table{
		Title: "Cost of one tick",
		Method: fmt.Sprintf("Replicas in one process run %s every second on %d nodes, with default"+
			" options. A run takes %v, and each row is measured for %v. The nodes do the counting,"+
			" so health checks and scans for missed ticks are included.",
			plural(r.suite.tickJobs, "job"), defaultNodes, r.suite.tickRunTime,
			r.suite.rowDuration),
		Columns: []report.Column{
			{Name: "replicas"}, {Name: "added delay"}, {Name: "ticks"},
			{Name: "p50", Help: "from the scheduled time to the start of the run."}, {Name: "p99"},
			{Name: "p50 in round trips"}, {Name: "script calls/tick"},
			{Name: "messages/tick",
				Help: "a message is what a node reads from a connection at once."},
		},
	}
	for _, c := range r.ticks {
		ticks, p50 := float64(len(c.startDelays)), stats.Quantile(c.startDelays, 0.5)
		roundTrips := "-"
		if c.params.delay > 0 {
			roundTrips = fixed(float64(p50)/float64(c.rtt), 2)
		}
		t.Add(fmt.Sprint(c.params.replicas), c.params.delay.String(), fixed(ticks, 0), millis(p50),
			millis(stats.Quantile(c.startDelays, 0.99)), roundTrips, fixed(c.scriptCalls/ticks, 1),
			fixed(c.messages/ticks, 1))
	}
	return t
}

func (r *results) idleTable() report.Table {
	t := report.Table{
		Title: "Idle process",
		Method: fmt.Sprintf("A process holds one lock on %d nodes, and has a scheduler whose job"+
			" is not due. The baseline sends the same number of messages as PINGs. Each row is"+
			" measured for %v.", defaultNodes, r.suite.rowDuration),
		Columns: []report.Column{
			{Name: "client", Text: true}, {Name: "messages per node and second"},
			{Name: "% of a core"},
		},
	}
	for _, idle := range r.idle {
		messages, cpuPercent := idle.rates(r.suite.rowDuration)
		t.Add(idle.name, fixed(messages, 2), fixed(cpuPercent, 3))
	}
	return t
}

func (r *results) outageTable() report.Table {
	t := report.Table{
		Title: "Node outage",
		Method: "Callers lock and unlock their own names on five nodes, while one node fails and" +
			" later returns. Goroutines and live heap are sampled before the outage and six times" +
			" during it. A dead node returns without its data, and is then admitted.",
		Columns: []report.Column{
			{Name: "fault", Text: true}, {Name: "duration"}, {Name: "callers"},
			{Name: "pairs/s before"}, {Name: "pairs/s during"}, {Name: "failed"},
			{Name: "goroutines before"}, {Name: "max goroutines"}, {Name: "heap before"},
			{Name: "first sample"}, {Name: "last sample"},
			{Name: "recovery", Help: "from the node's return until a new lock has all five votes."},
		},
	}
	for _, o := range r.outages {
		t.Add(string(o.params.fault), o.params.duration.String(), fmt.Sprint(o.params.callers),
			fixed(o.rateBefore, 0), fixed(o.rateDuring, 0), fmt.Sprint(o.failed),
			fmt.Sprint(o.healthy.goroutines), fmt.Sprint(o.maxGoroutines),
			megabytes(o.healthy.heap),
			megabytes(o.first.heap), megabytes(o.last.heap), millis(o.recovery))
	}
	return t
}

func fixed(v float64, decimals int) string { return fmt.Sprintf("%.*f", decimals, v) }

// medianText formats the median of one field of the samples.
func medianText[S any](samples []S, decimals int, field func(S) float64) string {
	return fixed(stats.MedianOf(samples, field), decimals)
}

func megabytes(bytes int64) string { return fmt.Sprintf("%.1f MB", float64(bytes)/1e6) }

func optionalRatio(v float64, ok bool) string {
	if !ok {
		return "-"
	}
	return report.FormatRatio(v)
}

func millis(d time.Duration) string {
	if d == 0 {
		return "-"
	}
	return fmt.Sprintf("%.4f ms", float64(d)/1e6)
}
