package main

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// interruptBilling kills the next replica that inserts a charge, and waits for that tick's
// commit. Each of the two waits ends after patience. The replica is not replaced, because the demo
// is about to end.
func interruptBilling(ctx context.Context, s *cluster, patience time.Duration) {
	var aborted charge
	select {
	case aborted = <-s.accounts.held:
	case <-time.After(patience):
		s.abandon("%s was not interrupted: no run began within %v", billingJob, patience)
		return
	case <-ctx.Done():
		return
	}
	endFault := s.beginFault("kill", aborted.Replica)
	sendKill(s, s.replicaNamed(aborted.Replica), billingJob)
	expiry := time.Now().Add(ttl)
	s.mu.Lock()
	s.aborted = aborted
	s.mu.Unlock()
	defer s.beginScene(retryScene(aborted.Replica))()
	_ = sleepUntil(ctx, expiry)
	endFault()
	var r retry
	poll(ctx, patience, func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		r = s.retry()
		return len(r.chargedBy) > 0
	})
	if len(r.chargedBy) > 0 {
		s.logf("%s ran the interrupted tick %s of %s again, and committed it",
			joinAnd(r.chargedBy), clockTime(r.tick.Local()), billingJob)
	}
}

// A retry is what the replicas and the accounts have recorded of the tick that interruptBilling
// chose.
type retry struct {
	tick        time.Time
	killed      string   // the replica
	interrupted bool     // its last run of the tick started, and did not finish
	others      []string // the other replicas that started the tick
	chargedBy   []string // the replica of each committed charge
}

// retry needs s.mu.
func (s *cluster) retry() retry { return findRetry(s.aborted, s.records, s.accounts.all()) }

func findRetry(aborted charge, records []entry, charges []charge) retry {
	r := retry{tick: aborted.Tick, killed: aborted.Replica}
	for _, e := range records {
		switch {
		case e.Job != billingJob || e.At != r.tick.UnixMilli():
		case e.Kind == "run" && e.replica != r.killed:
			r.others = append(r.others, e.replica)
		case e.Kind == "run":
			r.interrupted = true
		case e.Kind == "done" && e.replica == r.killed:
			r.interrupted = false
		}
	}
	for _, c := range charges {
		if c.Tick.Equal(r.tick) {
			r.chargedBy = append(r.chargedBy, c.Replica)
		}
	}
	return r
}

// A step is one of the three things that must happen to the interrupted tick.
type step struct {
	Name, Text string
	Done       bool
}

// steps says how far the tick has come.
func (r retry) steps() []step {
	steps := []step{{Name: "Interrupted", Text: "not recorded"},
		{Name: "Run again", Text: "not yet"}, {Name: "Committed once", Text: "not yet"}}
	if r.interrupted {
		steps[0].Text = r.killed + " was killed before its commit"
		steps[0].Done = true
	}
	if len(r.others) > 0 {
		steps[1].Text = "on " + joinAnd(r.others)
		steps[1].Done = true
	}
	switch n := len(r.chargedBy); {
	case n == 1:
		steps[2].Text = "1 charge, from " + r.chargedBy[0]
		steps[2].Done = slices.Contains(r.others, r.chargedBy[0])
	case n > 1:
		steps[2].Text = fmt.Sprintf("no, %d charges", n)
	}
	return steps
}

// A retryReport is a retry in words, for both the terminal and the page.
type retryReport struct {
	Title string
	Steps []step
}

// report returns nil if no tick was interrupted.
func (r retry) report() *retryReport {
	if r.tick.IsZero() {
		return nil
	}
	title := fmt.Sprintf("The %s tick of %s", billingJob, clockTime(r.tick.Local()))
	return &retryReport{Title: title, Steps: r.steps()}
}

// checkRetry checks that the tick was interrupted, ran on another replica, and has one charge from
// that replica. If the tick is after done, it is still owed, and checkBilling judges the delay.
func (v *verdict) checkRetry(r retry, done time.Time) {
	v.retry = r
	steps := r.steps()
	if r.tick.After(done) && len(r.chargedBy) == 0 {
		steps = steps[:1]
	}
	for _, s := range steps {
		if !s.Done {
			v.violate("%q at %s failed the step %q: %s",
				billingJob, clockTime(r.tick.Local()), s.Name, s.Text)
		}
	}
}
