package main

import (
	"context"
	"math/rand/v2"
	"slices"
	"syscall"
	"time"
)

// faultPatience is how long a kill waits for its target. Only a slow machine needs more than one
// tick. There, a run of billing can fail and be followed by a backoff of 10 s.
const faultPatience = 20 * time.Second

// injectFaults injects the faults that follow the wipe, and returns after the last. The seed
// selects the replicas and nodes that are affected.
func injectFaults(ctx context.Context, s *cluster, opts options, from time.Time) {
	rng := rand.New(rand.NewPCG(opts.seed, 0))
	at := func(part float64) time.Time {
		return from.Add(time.Duration(part * float64(opts.span)))
	}
	// The kills wait for their ticks, and can delay the next steps. Those still last this long.
	outageEnd := func() time.Time { return time.Now().Add(opts.span / 7) }
	steps := []struct {
		part float64
		do   func()
	}{
		// This comes first, to leave time for the repeat.
		{0, func() { killWinner(ctx, s, faultPatience) }},
		{0.16, func() { killLeader(ctx, s) }},
		{0.35, func() { freeze(ctx, s, rng, outageEnd()) }},
		{0.52, func() { stopNodes(ctx, s, rng, outageEnd()) }},
		{0.68, func() { redeploy(ctx, s, rng) }},
		// This comes last, because a second fault in the same tick would cost a backoff of 10 s.
		{0.78, func() { interruptBilling(ctx, s, faultPatience) }},
	}
	for _, step := range steps {
		if sleepUntil(ctx, at(step.part)) != nil {
			return
		}
		step.do()
	}
}

// killWinner kills the next replica that runs prices, and starts a replacement. If the run ends
// before the kill, as on a slow machine, it tries again until patience has passed.
func killWinner(ctx context.Context, s *cluster, patience time.Duration) {
	for end := time.Now().Add(patience); time.Now().Before(end); {
		var r *replica
		poll(ctx, time.Until(end), func() bool {
			r, _ = s.runningNow(prices.name)
			return r != nil
		})
		if r == nil {
			break
		}
		kill(ctx, s, r, prices.name)
		if s.hasUnfinishedRun(r.name, prices.name) {
			return
		}
	}
	s.abandon("%s was not interrupted: no kill met a run within %v", prices.name, patience)
}

// hasUnfinishedRun reports whether a replica has recorded the start of a run, but not its end.
func (s *cluster) hasUnfinishedRun(replica, job string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(newJobLog(job, s.records).runs, func(r taskRun) bool {
		return r.replica == replica && r.end.Kind == ""
	})
}

func kill(ctx context.Context, s *cluster, r *replica, job string) {
	end := s.beginFault("kill", r.name)
	defer s.beginScene(killScene(r.name, job))()
	sendKill(s, r, job)
	_ = sleepUntil(ctx, time.Now().Add(ttl))
	end()
	replace(ctx, s)
}

// replace starts a new replica. It gives that replica a moment to get ready, so that the next fault
// does not hit the only running one.
func replace(ctx context.Context, s *cluster) {
	if ctx.Err() != nil {
		return
	}
	name := s.nextName()
	if err := s.start(name); err != nil {
		s.logf("%v", err)
		return
	}
	poll(ctx, ttl, func() bool { return slices.Contains(s.running(), s.replicaNamed(name)) })
}

func sendKill(s *cluster, r *replica, job string) {
	s.setState(r, "killed")
	_ = r.cmd.Process.Signal(syscall.SIGKILL)
	if job == "" {
		s.logf("%s is killed (SIGKILL)", r.name)
	} else {
		s.logf("%s is killed (SIGKILL) while it runs %s", r.name, job)
	}
}

// freeze suspends a random replica for a while, like a paused virtual machine.
func freeze(ctx context.Context, s *cluster, rng *rand.Rand, until time.Time) {
	living := s.running()
	if len(living) == 0 {
		s.abandon("no replica was frozen: none was running")
		return
	}
	freezeReplica(ctx, s, living[rng.IntN(len(living))], until)
}

func freezeReplica(ctx context.Context, s *cluster, r *replica, until time.Time) {
	end := s.beginFault("freeze", r.name)
	defer end()
	defer s.beginScene(freezeScene(r.name))()
	s.setState(r, "frozen")
	s.logf("%s is frozen (SIGSTOP) for %v", r.name, time.Until(until).Round(100*time.Millisecond))
	if err := r.cmd.Process.Signal(stopSignal); err != nil {
		s.omit("%s was not frozen: %v", r.name, err)
	}
	_ = sleepUntil(ctx, until)
	_ = r.cmd.Process.Signal(continueSignal)
	s.setState(r, "running")
	s.logf("%s continues (SIGCONT)", r.name)
}

// stopNodes stops the largest minority of the nodes, and restarts them with their data.
func stopNodes(ctx context.Context, s *cluster, rng *rand.Rand, until time.Time) {
	count := (len(s.addrs) - 1) / 2
	if s.nodes == nil {
		s.omit("no node was stopped: the demo does not stop your own nodes")
		return
	}
	if count == 0 {
		s.omit("no node was stopped: a majority needs all of them")
		return
	}
	down := rng.Perm(len(s.addrs))[:count]
	defer s.beginScene(nodesScene(down, len(s.addrs)))()
	for _, i := range down {
		end := s.beginFault("node", s.addrs[i])
		defer end()
		switchNode(s, i, false)
	}
	_ = sleepUntil(ctx, until)
	for _, i := range down {
		switchNode(s, i, true)
	}
}

// wipeSpan is the time that the wipe adds to the demo. The wipe comes first, so that the status
// page ends with the history of all other faults.
const wipeSpan = 6 * time.Second

// wipeNodes restarts all nodes without their data, if possible during a run of the billing job.
// It returns when they vote again.
func wipeNodes(ctx context.Context, s *cluster, at time.Time) {
	if s.nodes == nil {
		s.omit("no node was wiped: the demo does not wipe your own nodes")
		return
	}
	if sleepUntil(ctx, at) != nil {
		return
	}
	poll(ctx, billingPeriod, func() bool { r, _ := s.runningNow(billingJob); return r != nil })
	defer s.beginFault("wipe", "nodes")()
	defer s.beginScene(wipeScene())()
	s.logf("all nodes restart without their data")
	for i, node := range s.nodes {
		if err := node.Restart(true); err != nil {
			s.omit("node %d was not wiped: %v", i+1, err)
		}
	}
	_ = sleepUntil(ctx, time.Now().Add(ttl)) // ticks fall due while no node votes
	poll(ctx, ttl, s.allNodesVote)
}

// switchNode stops or restarts a node, and logs that with the address that the status page shows.
func switchNode(s *cluster, i int, up bool) {
	news := "goes down"
	if up {
		news = "is back"
	}
	s.logf("node %d (%s) %s", i+1, s.addrs[i], news)
	if err := s.setNode(i, up); err != nil {
		s.logf("node %d: %v", i+1, err)
	}
}

// redeploy shuts a replica down gracefully and starts its next version.
func redeploy(ctx context.Context, s *cluster, rng *rand.Rand) {
	living := s.running()
	if len(living) == 0 {
		s.abandon("no replica was redeployed: none was running")
		return
	}
	r := living[rng.IntN(len(living))]
	end := s.beginFault("redeploy", r.name)
	defer end()
	defer s.beginScene(deployScene(r.name))()
	s.setState(r, "stopping")
	s.logf("%s shuts down for a deploy (SIGTERM)", r.name)
	_ = r.cmd.Process.Signal(syscall.SIGTERM)
	select {
	case <-r.gone:
	case <-ctx.Done():
		return
	case <-time.After(6 * time.Second):
		s.logf("%s did not shut down", r.name)
	}
	replace(ctx, s)
}
