package main

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// billed returns a replica's records of the billing job's tick at start.
func billed(replica string, kinds ...string) (records []entry) {
	for _, kind := range kinds {
		records = append(records, entry{replica: replica, received: start,
			Kind: kind, Job: billingJob, At: start.UnixMilli()})
	}
	return records
}

func TestTheInterruptedTickMustCommitOnceOnAnotherReplica(t *testing.T) {
	t.Parallel()
	killed, again := billed("web-1", "run"), billed("web-2", "run", "done")
	for name, tc := range map[string]struct {
		records   []entry
		chargedBy []string
		owed      bool
		failed    []string // the steps
	}{
		"another replica commits": {records: join(killed, again), chargedBy: []string{"web-2"}},
		"the tick is still owed":  {records: killed, owed: true},
		"the killed run had finished": {records: join(billed("web-1", "run", "done"), again),
			chargedBy: []string{"web-2"}, failed: []string{"Interrupted"}},
		"the killed run never started": {records: again,
			chargedBy: []string{"web-2"}, failed: []string{"Interrupted"}},
		"the checkpoint passed the tick without a retry": {records: killed,
			failed: []string{"Run again", "Committed once"}},
		"the killed run committed": {records: join(killed, again),
			chargedBy: []string{"web-1"}, failed: []string{"Committed once"}},
		"both runs committed": {records: join(killed, again),
			chargedBy: []string{"web-1", "web-2"}, failed: []string{"Committed once"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var charges []charge
			for _, replica := range tc.chargedBy {
				charges = append(charges, charge{start, replica})
			}
			done := start
			if tc.owed {
				done = start.Add(-billingPeriod)
			}
			var v verdict
			v.checkRetry(findRetry(charge{start, "web-1"}, tc.records, charges), done)
			if !slices.EqualFunc(v.violations, tc.failed, strings.Contains) {
				t.Errorf("got the violations %q, want one for each of %q", v.violations, tc.failed)
			}
		})
	}
}

func TestThePageAndTheTerminalFollowTheInterruptedTick(t *testing.T) {
	t.Parallel()
	s := &cluster{from: start, until: start.Add(time.Second), aborted: charge{start, "web-1"},
		replicas: []*replica{{name: "web-1", state: "killed"}}, records: billed("web-1", "run")}
	s.beginScene(retryScene("web-1"))
	billing := func(st story) mark { return st.Timeline.Jobs[len(st.Timeline.Jobs)-1].Marks[0] }
	const interrupted = "Interrupted: web-1 was killed before its commit"

	st := s.story(start, nil)
	wantTexts(t, "page during the fault", pageText(st),
		interrupted, "Run again: not yet", "Committed once: not yet")
	if got := billing(st); got.Status != "interrupted" {
		t.Errorf("during the fault: got the mark %+v, want an interrupted one", got)
	}

	s.records = append(s.records, billed("web-2", "run", "done")...)
	s.accounts.charges = []charge{{start, "web-2"}}
	v := s.verdict()
	st = s.story(start, &v)
	terminal, _ := showVerdict(v)
	want := []string{interrupted, "Run again: on web-2", "Committed once: 1 charge, from web-2"}
	wantTexts(t, "terminal", terminal, want...)
	wantTexts(t, "page with the verdict", pageText(st), want...)
	if got := billing(st); got.Status != "succeeded" || got.First != "1" || got.Number != "2" {
		t.Errorf("at the end: got the mark %+v, want one that succeeded on 2 after 1", got)
	}
}

func TestAReplicaIsKilledInsideTheTransactionOfBilling(t *testing.T) {
	t.Parallel()
	s, _, _ := manualDemo(t, "web-1", "web-2")
	interruptBilling(t.Context(), s, 4*time.Minute)
	// The charge arrives over HTTP, and can overtake the records in the replicas' pipes.
	poll(t.Context(), time.Minute, func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return !slices.ContainsFunc(s.retry().steps(), func(s step) bool { return !s.Done })
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, step := range s.retry().steps() {
		if !step.Done {
			t.Errorf("got %q for the step %q, want it done; log: %q", step.Text, step.Name, s.log)
		}
	}
}

func TestTheTableReportsThatBillingWasNotInterrupted(t *testing.T) {
	t.Parallel()
	s := new(cluster)
	interruptBilling(t.Context(), s, 0)
	wantOnly(t, "not shown", s.verdict().omitted, "billing was not interrupted")
}
