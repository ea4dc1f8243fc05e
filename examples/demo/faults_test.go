package main

import (
	"context"
	"os"
	"os/exec"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyAReplicaThatRunsAJobIsKilled(t *testing.T) {
	t.Parallel()
	s := &cluster{replicas: []*replica{
		{name: "idle", state: "running"},
		{name: "frozen", state: "frozen", running: map[string]int64{prices.name: 1}},
		{name: "short", state: "running", running: map[string]int64{mail.name: 1}},
	}}
	if r, job := s.runningNow(prices.name); r != nil {
		t.Errorf("in the middle of the long job: %s in %q, want none", r.name, job)
	}
	if r, job := s.runningNow(""); r == nil || r.name != "short" || job != mail.name {
		t.Errorf("in the middle of any: %v in %q, want the one that runs", r, job)
	}
}

func TestTheTableReportsAKillWithoutATarget(t *testing.T) {
	t.Parallel()
	s := &cluster{replicas: []*replica{{name: "idle", state: "running"}}}
	killWinner(context.Background(), s, 10*time.Millisecond)
	if got := s.verdict().omitted; len(got) != 1 {
		t.Errorf("not shown: %q, want the omitted kill", got)
	}
}

func TestAKillAfterTheEndOfItsRunShowsNoFault(t *testing.T) {
	t.Parallel()
	for want, run := range map[int][]entry{
		0: ran(prices, 3, "web-1", 1, true),
		3: ran(prices, 3, "web-1", 1),
	} {
		synctest.Test(t, func(t *testing.T) {
			r := &replica{name: "web-1", state: "running", running: map[string]int64{prices.name: 1},
				cmd: &exec.Cmd{Process: new(os.Process)}} // which refuses all signals
			s := &cluster{replicas: []*replica{r}, records: join(run, stalled("web-2", 3, time.Second))}
			ctx, cancel := context.WithTimeout(t.Context(), ttl/2) // so no replacement starts
			defer cancel()
			killWinner(ctx, s, faultPatience)
			if got := s.verdict().exitStatus(); got != want {
				t.Errorf("got exit status %d, want %d", got, want)
			}
		})
	}
}
