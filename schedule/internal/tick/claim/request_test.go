package claim

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

func TestRerunTakesThePresentOffsetOnlyForAScheduledTickWithoutARecord(t *testing.T) {
	t.Parallel()
	req := jobscript.Control{Kind: jobscript.ControlRerun}
	for _, c := range []struct {
		owner     string
		scheduled bool
		want      string
	}{
		{"", true, ".p60"},
		{"", false, ""},
		{"web/x.s5.c", true, ".p5"},
		{"web/x.c", true, ""},
	} {
		claimer := Claimer{Offset: time.Minute, Scheduled: func(time.Time) bool { return c.scheduled }}
		const rerun = true
		got := claimer.requestOffset(req, []vote.Read{{}, {Owner: c.owner}}).Suffix(rerun)
		if got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

// The run has looked lost to the operator, but its result arrives before the claim of the rerun.
// An origin of "done" would keep the status page from counting the rerun for that incident.
func TestBulkRerunOfATickThatHasSinceSucceededHasNoOrigin(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		tick := f.a.recordedTick(time.Now())
		g := f.a.mustWin(t, tick)
		time.Sleep(time.Second)
		req := jobscript.Control{Version: time.Now().UnixMicro(), Replaces: g.Fencing, Attempt: 2,
			Kind: jobscript.ControlRerun, At: tick.ID(), Job: "job",
			Expires: time.Now().Add(time.Minute).UnixMilli(), Reason: "bulk-00000000"}
		g.RecordResult(jobscript.OutcomeOK, tick.At, time.Second, nil)
		time.Sleep(time.Second)
		removed := func() bool { return false }
		if _, err := f.b.ClaimRequest(t.Context(), req, tick, removed); err != nil {
			t.Fatal(err)
		}
		if got, _ := f.b.history(t).TickAt(tick.At); !got.Rerun || got.Origin != "" {
			t.Errorf("got %+v, want a rerun without an origin", got)
		}
	})
}
