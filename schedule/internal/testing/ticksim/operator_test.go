package ticksim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// newOperatorScenarios returns two scenarios with an operator: one with fixed jobs, and one with
// deploys.
func newOperatorScenarios(seed uint64, long bool) []*scenario {
	fixed, changing := newDeployScenario(seed, long), newDeployScenario(seed, long)
	fixed.changing = false
	fixed.operated, changing.operated = true, true
	if long {
		fixed.length, changing.length = 3*time.Hour, 3*time.Hour
	}
	return []*scenario{fixed, changing}
}

// An operator acts on jobs at random through the public API, while replicas and nodes keep failing.
// Each call has its own client: in turn that of the quorumlock command, and an application's.
type operator struct {
	*cluster
	rand *rand.Rand
}

// startOperators starts the operators. Only one of them pauses and resumes a job, so those calls
// have an order, but overlap with all other calls.
func (cl *cluster) startOperators(all *sync.WaitGroup) {
	all.Go((&operator{cl, cl.scenario.rand(operatorStream)}).pauseJobs)
	all.Go((&operator{cl, cl.scenario.rand(operatorStream + 1)}).controlRuns)
	all.Go((&operator{cl, cl.scenario.rand(operatorStream + 2)}).actAfterDataLoss)
	all.Go((&operator{cl, cl.scenario.rand(operatorStream + 3)}).actOnNewJobs)
}

// pauseJobs pauses and resumes jobs until the faults are over. Then it resumes all jobs.
func (o *operator) pauseJobs() {
	paused := make(map[string]bool) // true: a Pause may be in force
	for o.waitUpTo(3 * time.Minute) {
		job := o.pickJob().name
		for _, j := range o.firstConfig() {
			if paused[j.name] && o.rand.IntN(2) == 0 { // keep most pauses short
				job = j.name
			}
		}
		if resumes := paused[job] != (o.rand.IntN(10) == 0); resumes { // sometimes repeat a call
			paused[job] = o.call(opResume, job, time.Time{}).err != nil
		} else {
			o.call(opPause, job, time.Time{})
			paused[job] = true
		}
	}
	for _, j := range o.firstConfig() {
		for try := 0; paused[j.name] && try < 20; try++ {
			paused[j.name] = o.call(opResume, j.name, time.Time{}).err != nil
			time.Sleep(time.Second)
		}
	}
}

// controlRuns triggers, reruns and cancels until the faults are over.
func (o *operator) controlRuns() {
	for o.waitUpTo(80 * time.Second) {
		j := o.pickJob()
		switch job := j.name; o.rand.IntN(7) {
		case 0, 1:
			o.request(job, func(o *operator) { o.call(opTrigger, job, time.Time{}) })
		case 2, 3, 4:
			if o.runsAgain {
				o.runATickAgain(j)
			} else if at, ok := o.pickTick(j); ok {
				o.request(job, func(o *operator) { o.call(opRerun, job, at) })
			}
		default:
			if running := o.checker.runningJobs(); len(running) > 0 && o.rand.IntN(4) > 0 {
				job = pick(o.rand, running...)
			}
			o.call(opCancel, job, time.Time{})
		}
	}
}

// actAfterDataLoss calls Cancel right after a node has restarted empty, until the faults are over.
func (o *operator) actAfterDataLoss() {
	for {
		select {
		case <-o.emptied:
			time.Sleep(between(o.rand, 0, pick(o.rand, time.Millisecond, 5*time.Second)))
			o.call(opCancel, pick(o.rand, o.firstConfig()...).name, time.Time{})
		case <-o.over:
			return
		}
	}
}

// actOnNewJobs adds a job to one replica, acts on the job as soon as Add has returned, and removes
// it. It repeats that until the faults are over.
func (o *operator) actOnNewJobs() {
	for i := 1; o.waitUpTo(15 * time.Minute); i++ {
		j := newJobConfig(fmt.Sprint("new-", i), 365*day, randomSettings(o.rand))
		if o.onLocker {
			j.settings = pick(o.rand, atMostOnce, repeating)
		}
		j.durations = []time.Duration{time.Second}
		r := pick(o.rand, o.members...)
		o.runOn(r, func() {
			r.current.add(j)
			o.call(pick(o.rand, opPause, opResume, opTrigger, opCancel), j.name, time.Time{})
			r.current.remove(j.name)
		})
	}
}

// request makes a call that asks for a run. Sometimes a second operator makes the same call at about
// the same time, or the job is canceled right afterwards, or the replica crashes in the run.
func (o *operator) request(job string, call func(*operator)) {
	var second sync.WaitGroup
	defer second.Wait()
	if o.rand.IntN(4) == 0 {
		other := &operator{o.cluster, o.scenario.rand(o.rand.Uint64())}
		second.Go(func() {
			time.Sleep(between(other.rand, 0, pick(other.rand, 4*o.maxDelay, 3*time.Second)))
			call(other)
		})
	}
	call(o)
	switch o.rand.IntN(8) {
	case 0:
		o.call(opCancel, job, time.Time{})
	case 1:
		o.pause(between(o.rand, 0, 3*time.Second))
		o.crashRunOf(job)
	}
}

// waitUpTo waits for a random time, and reports whether the faults continue. Every third wait is
// extended to about a full minute, so that the next call races with the claim of a tick.
func (o *operator) waitUpTo(limit time.Duration) bool {
	until := time.Now().Add(between(o.rand, time.Second, limit))
	if o.rand.IntN(3) == 0 {
		until = until.Truncate(time.Minute).Add(time.Minute +
			between(o.rand, -10*o.maxDelay, 4*o.maxDelay))
	}
	o.pause(time.Until(until))
	return !o.isOver()
}

// pickJob returns a random job. The first jobs have the most ticks, so it prefers them.
func (o *operator) pickJob() jobConfig {
	jobs := o.firstConfig()
	return jobs[min(o.rand.IntN(len(jobs)), o.rand.IntN(len(jobs)))]
}

// pickTick reads the history of a job, and returns one of its newest ticks. It prefers ticks that
// did not succeed.
func (o *operator) pickTick(j jobConfig) (at time.Time, ok bool) {
	ticks := o.readHistory(j).Ticks
	if o.rand.IntN(6) > 0 {
		ticks = slices.DeleteFunc(ticks, func(r schedule.TickRecord) bool {
			return r.Fate == schedule.FateSucceeded
		})
	}
	if len(ticks) == 0 {
		return time.Time{}, false
	}
	newest := min(len(ticks), pick(o.rand, 1, 3, 20))
	return ticks[o.rand.IntN(newest)].Tick.At, true
}

// call performs one action, and records it in the checker.
func (o *operator) call(op operation, job string, at time.Time) *action {
	return o.perform(&action{op: op, job: job, at: at})
}

// perform is call for an action that has its operation and its arguments.
func (o *operator) perform(a *action) *action {
	a.lossy = !o.isOver() && o.rand.IntN(4) == 0
	timeout := pick(o.rand, time.Minute, time.Minute, time.Minute, 8*time.Second, time.Second)
	if o.scripted != nil {
		timeout = time.Minute
	}
	if a.lossy && o.rand.IntN(4) == 0 { // the operator gives up in the middle of the call
		timeout = between(o.rand, 0, 8*o.maxDelay)
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	o.checker.onCall(a)
	client := o.newClient(a)
	defer client.Close()
	var tick schedule.Tick
	var err error
	switch job := a.job; a.op {
	case opPause:
		err = schedule.Pause(ctx, client, job, a.reason())
	case opResume:
		err = schedule.Resume(ctx, client, job)
	case opTrigger:
		tick, err = schedule.Trigger(ctx, client, job)
	case opRerun:
		tick, err = schedule.Rerun(ctx, client, job, a.at)
	case opRunAgain:
		tick, err = schedule.RunAgain(ctx, client, a.seen)
	case opCancel:
		err = schedule.Cancel(ctx, client, job)
	}
	o.checker.onReturn(a, tick, err)
	return a
}

// newClient returns the client for an action. Its clock is wrong by up to an hour.
func (o *operator) newClient(a *action) *redlock.Client {
	var nodes []redisnode.Node
	for _, n := range o.nodes {
		link := operatorLink{n.Link(), o.cluster}
		if a.lossy {
			link.Faults().LoseRequests(fakenode.Chance(o.rand.Uint64(), 0.1))
			link.Faults().LoseReplies(fakenode.Chance(o.rand.Uint64(), 0.1))
			link.Faults().Repeat(fakenode.Repeats(o.rand.Uint64(), 0.2, 0, 40*time.Second))
		}
		nodes = append(nodes, link)
	}
	clock := &skewedClock{}
	clock.offset.Store(int64(between(o.rand, -time.Hour, time.Hour)))
	cfg := redlock.Config{Identity: a.identity(), Logger: o.trace.Logger(a.identity())}
	if a.number%2 == 1 {
		cfg = asCommand(cfg)
	}
	return newClient(cfg, nodes, clock)
}

// An operatorLink connects an operator to a node. It fails in the second half of each outage, so in
// the first half the operator reaches nodes that no replica reaches.
type operatorLink struct {
	*fakenode.Link
	cluster *cluster
}

// Exec implements redisnode.Node.
func (l operatorLink) Exec(ctx context.Context, batch *redisnode.Batch) error {
	for _, s := range l.cluster.outages {
		if left := time.Until(s.to); left > 0 && left < time.Since(s.from) {
			return errCut
		}
	}
	return l.Link.Exec(ctx, batch)
}
