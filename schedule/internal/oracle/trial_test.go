package oracle

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/seeded"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
)

// A trial compares a program on some replicas with the same program on plain gocron.
type trial struct {
	program
	replicas  int
	allowed   []difference
	want, got *record
}

// run runs both services side by side, and returns the violations. It needs a synctest bubble.
func (t *trial) run(trace *seeded.Trace) []string {
	time.Sleep(time.Until(t.Origin))
	nodes := redlocktest.Start(nil, 1)
	defer nodes.Close()
	nodes.Node(0).Delay(t.RoundTrip)
	t.want = newRecord("plain", t.program, trace)
	t.got = newRecord("locked", t.program, trace)
	var replicas sync.WaitGroup
	waiter := make(chan struct{}, 1)
	plain := &replica{program: t.adapted(), record: t.want, process: plainProcess, waiter: waiter}
	replicas.Go(plain.live)
	for i := range t.replicas {
		r := &replica{index: i, program: t.program, record: t.got, process: t.lockedProcess(nodes, i),
			waiter: waiter}
		replicas.Go(r.live)
	}
	replicas.Wait()
	time.Sleep(time.Minute) // for late warnings
	synctest.Wait()
	return append(t.wrongEvents(), t.wrongNotices()...)
}

func plainProcess(opts ...gocron.SchedulerOption) (gocron.Scheduler, func()) {
	return must(gocron.NewScheduler(opts...)), func() {}
}

func (t *trial) lockedProcess(nodes *redlocktest.Quorum, index int) process {
	return func(opts ...gocron.SchedulerOption) (gocron.Scheduler, func()) {
		client := must(nodes.Client(redlock.Config{Logger: t.got.logger(fmt.Sprint(index))}))
		locker := must(schedule.NewLocker(client, schedule.WithMissed(t.got.addReport)))
		return must(locker.NewScheduler(opts...)), func() { _ = client.Close() }
	}
}

// adapted returns the program for plain gocron.
func (t *trial) adapted() program {
	p := t.program
	p.jobs = slices.Clone(p.jobs)
	for _, d := range t.allowed {
		if d.adaptScheduler != nil {
			d.adaptScheduler(t, &p)
		}
		for i, j := range p.jobs {
			if d.adaptJob != nil && !j.Local {
				d.adaptJob(t, &p.jobs[i])
			}
		}
	}
	return p
}

// A span is how often an event may occur.
type span struct{ least, most int }

func (t *trial) wrongEvents() (violations []string) {
	all := maps.Clone(t.want.events)
	maps.Copy(all, t.got.events)
	inOrder := func(a, b event) int {
		return cmp.Or(cmp.Compare(a.window, b.window), cmp.Compare(b.text, a.text))
	}
	for _, e := range slices.SortedFunc(maps.Keys(all), inOrder) {
		if got, want := t.got.events[e], t.expected(e); got < want.least || got > want.most {
			violations = append(violations, fmt.Sprintf("%s at %v: %s: got %d times, want %d to %d",
				e.job, e.window, e.text, got, want.least, want.most))
		}
	}
	return violations
}

func (t *trial) expected(e event) span {
	j, count := t.job(e.job), t.want.events[e]
	if j.Local || e.class == ofCall || e.class == ofList {
		count *= t.replicas
	}
	want := span{count, count}
	for _, d := range t.allowed {
		if d.expect != nil && !j.Local {
			want = d.expect(t, j, e, want)
		}
	}
	return want
}

func (t *trial) wrongNotices() (violations []string) {
	for _, n := range t.got.notices {
		j := t.job(n.job)
		explains := func(d difference) bool { return d.explains != nil && d.explains(t, j, n) }
		if !slices.ContainsFunc(t.allowed, explains) {
			violations = append(violations, n.String())
		}
	}
	return violations
}
