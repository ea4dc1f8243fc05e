package ledger

import (
	"strings"
	"testing"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
)

func wantSentence(t *testing.T, nodes []node, want string) {
	t.Helper()
	tick, _ := historyOf(nodes, tickAt).TickAt(timeAt("08:00"))
	if got := tick.String(); !strings.HasPrefix(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// The nodes prune at different moments, so for a while only one of them has a tick.
func TestATickThatHasLeftTheHistoryIsNotBlamedOnRedis(t *testing.T) {
	t.Parallel()
	const beyond = "unknown: the history of the job does not go back to that time"
	pruned, tick := intact, committed("08:00", "ql1:web-1/a")
	pruned.stored.PrunedUpTo = tickAt
	for name, last := range map[string]storedTick{
		"failed":    tick.failedWith("disk full"),
		"lost":      tick.reportedLostAt("08:01"),
		"missed":    tick.inState(jobscript.StateMiss),
		"paused":    tick.inState(jobscript.StatePause),
		"no result": tick,
	} {
		t.Run(name, func(t *testing.T) {
			wantSentence(t, []node{intact.with(last), pruned, pruned}, beyond)
			wantSentence(t, []node{intact.with(last), pruned, emptiedAt("08:30")}, beyond)
		})
	}
	wantSentence(t, []node{pruned, silent, silent}, "unknown: Redis is unavailable")
}

func TestALostTickNamesItsReplicaWhileAnyNodeHasItsRecord(t *testing.T) {
	t.Parallel()
	lost := committed("08:00", "ql1:web-1/a").reportedLostAt("08:01")
	report := lost.withoutRecord()
	// The commit has reached the first two nodes.
	wantSentence(t, []node{intact.with(lost), emptiedAt("08:30"), intact.with(report)},
		"lost: began on web-1")
	wantSentence(t, []node{intact.with(lost), intact.with(report), intact.with(report)},
		"lost: began on web-1")

	// This commit may never have reached a majority, and was reported because of the restart.
	lost = committed("08:00", "ql1:web-1/a").reportedLostAt("08:40")
	restarted := emptiedAt("08:30").with(lost.withoutRecord())
	wantSentence(t, []node{intact.with(lost), restarted, restarted}, "lost: Redis restarted")
}

func TestANodeThatNoClientHasAdmittedProvesNoMiss(t *testing.T) {
	t.Parallel()
	const restarted = "unknown: Redis has restarted"
	restored, tick := intact, committed("08:00", "ql1:web-1/a")
	restored.stored.Restored = true
	restored.stored.Since = restored.stored.Time
	missed := tick.inState(jobscript.StateMiss)
	for _, c := range []struct {
		nodes []node
		want  string
	}{
		{[]node{restored}, restarted},
		{[]node{restored, restored, intact}, restarted},
		{thrice(restored.with(missed)), restarted},
		{thrice(restored.with(tick)), restarted}, // the snapshot was taken during the run
		{thrice(restored.with(tick.inState(jobscript.StatePause))), restarted},
		{thrice(restored.with(tick.ended(jobscript.OutcomeOK))), "succeeded"},
		{[]node{restored, intact, intact}, "missed"},
		{[]node{restored.with(missed), intact.with(missed), intact.with(missed)}, "missed"},
	} {
		wantSentence(t, c.nodes, c.want)
	}
}

func TestARestartHidesNoTickThatNeedsNoOperator(t *testing.T) {
	t.Parallel()
	restored, tick := intact, committed("08:00", "ql1:web-1/a")
	restored.stored.Restored = true
	retrying := tick
	retrying.Retry = &jobscript.Retry{Fencing: tick.Record.Fencing, Failed: 1, Next: timeAt("10:00")}
	dropped := restored.with(tick.inState(jobscript.StateMiss))
	dropped.stored.Drop = jobscript.Control{Version: 1, Since: tickAt, Until: tickAt + 1, By: "ops"}
	wantSentence(t, thrice(restored.waiting()), string(WordWaiting))
	wantSentence(t, thrice(restored.queued()), string(WordQueued))
	running := restored.with(retrying).lockedAt("08:00", tick.Record.Owner)
	wantSentence(t, thrice(running), string(WordRetrying))
	wantSentence(t, thrice(dropped), string(WordDropped))
}
