package ledger

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
)

func pauseRecord(job string, version, expires int64) jobscript.Control {
	return jobscript.Control{Kind: jobscript.ControlPause, Job: job, Version: version,
		Expires: expires}
}

func byKey(records ...jobscript.Control) map[jobscript.ControlKey]jobscript.Control {
	all := make(map[jobscript.ControlKey]jobscript.Control)
	for _, r := range records {
		all[r.ControlKey] = r
	}
	return all
}

func TestMergeControls(t *testing.T) {
	t.Parallel()
	node := func(now time.Duration, records ...jobscript.Control) *jobscript.Controls {
		return &jobscript.Controls{Time: now * time.Millisecond, Records: byKey(records...)}
	}
	older, newer, expiring := pauseRecord("a", 1, 0), pauseRecord("a", 2, 0), pauseRecord("b", 1, 100)
	evictedAt := func(ms int64) *jobscript.Controls { return &jobscript.Controls{Evicted: ms} }
	resumed := pauseRecord("a", 50_000, 100) // made at 50 ms
	type records = []jobscript.Control
	for _, c := range []struct {
		name                string
		nodes               Controls
		known, all, lacking records
	}{
		{name: "all agree", nodes: Controls{node(0, newer), node(0, newer), nil},
			known: records{older}, all: records{newer}},
		{name: "a stale node", nodes: Controls{node(0, newer), node(0, older), nil},
			all: records{newer}, lacking: records{newer}},
		{name: "all nodes lost their data", nodes: Controls{node(0), node(0), node(0)},
			known: records{older}, all: records{older}, lacking: records{older}},
		{name: "expired", nodes: Controls{node(99, expiring), node(100), node(100)},
			known: records{expiring}},
		{name: "a fast node would not store it",
			nodes: Controls{node(99, expiring), node(99, expiring), node(100)}, all: records{expiring}},
		{name: "a node may have evicted it",
			nodes: Controls{node(0, resumed), node(0, resumed), evictedAt(60)}, all: records{resumed}},
		{name: "a node has missed it since its last eviction",
			nodes: Controls{node(0, resumed), node(0, resumed), evictedAt(40)},
			all:   records{resumed}, lacking: records{resumed}},
		{name: "no node answers", nodes: Controls{nil, nil, nil},
			known: records{expiring}, all: records{expiring}},
	} {
		all, lacking := c.nodes.Merge(byKey(c.known...))
		if !maps.Equal(all, byKey(c.all...)) || !slices.Equal(lacking, c.lacking) {
			t.Errorf("%s: got %+v, lacking %+v; want %+v, lacking %+v", c.name, all, lacking, c.all,
				c.lacking)
		}
	}
}

func TestSnapshotHasTheNewestControls(t *testing.T) {
	t.Parallel()
	retried := hasFirstRun.result(laterRun, jobscript.OutcomeTry)
	jobs := jobsOf(hasFirstRun, retried, silent, hasFirstRun)
	for i, version := range map[int]int64{0: 1, 1: 3, 3: 2} {
		jobs[i].Pause.Version, jobs[i].Cancel.Version = version, 10*version
	}
	r := NewSnapshot(jobs)
	if r.Pause().Version != 3 || r.History().Pause.Version != 3 || r.Cancel().Version != 30 ||
		r.LastToken() != tokenOf(laterRun) {
		t.Errorf("got pause %+v, cancel %+v, last token %d", r.Pause(), r.Cancel(), r.LastToken())
	}
}

func TestForgetUnlistsOnlyAJobWhosePauseHasEnded(t *testing.T) {
	t.Parallel()
	paused := pauseRecord("a", int64(tokenAt("08:00")), 0)
	paused.Since = msAt("08:00")
	resumed := pauseRecord("a", int64(tokenAt("08:10")), msAt("23:00"))
	resumed.Since = msAt("08:00")
	resumed.Until = msAt("08:10")
	forget := jobscript.Control{Kind: jobscript.ControlForget, Job: "a",
		Version: int64(tokenAt("08:30")), Expires: msAt("23:00")}
	for _, c := range []struct {
		name    string
		records []jobscript.Control
		want    int
	}{
		{"resumed", []jobscript.Control{resumed}, 1},
		{"resumed, and then forgotten", []jobscript.Control{resumed, forget}, 0},
		{"forgotten during the pause", []jobscript.Control{paused, forget}, 1},
	} {
		node := &jobscript.Controls{Time: intact.stored.Time, Records: byKey(c.records...)}
		if got := (Controls{node, node, node}).ListedPauses(); len(got) != c.want {
			t.Errorf("%s: got %+v, want %d pauses", c.name, got, c.want)
		}
	}
}

// Cancel is called at 09:00. The last run that the nodes know is that of 08:00.
func TestCancelTokenCoversRunsThatANodeMayHaveLost(t *testing.T) {
	t.Parallel()
	run := committed("08:00", byA)
	for _, c := range []struct {
		name  string
		third node
		want  uint64
	}{
		{"no node has restarted", intact, tokenAt("08:00")},
		{"a node restarted at 08:30", emptiedAt("08:30"), tokenAt("08:30")},
		{"a node may have restarted just now", unadmitted, tokenAt("09:00") - 1},
		{"a node without the restart guard has kept its data", unadmitted.with(run), tokenAt("08:00")},
	} {
		r := NewSnapshot(jobsOf(intact.with(run), intact, c.third))
		if got := r.CancelToken(timeAt("09:00")); got != c.want {
			t.Errorf("%s: got %d, want %d", c.name, got, c.want)
		}
	}
}

// No replica holds the run lock, so this answer decides whether Cancel returns ErrNotRunning.
func TestMayBeRunningWithoutARunLock(t *testing.T) {
	t.Parallel()
	run := committed("08:00", byA)
	for _, c := range []struct {
		name  string
		nodes []node
		want  bool
	}{
		{"the replica is about to take the lock", thrice(intact.with(committed("08:59:59", byA))), true},
		{"a tick awaits its next attempt", thrice(intact.with(run.inState(jobscript.StateTry))), true},
		{"a tick is queued", thrice(intact.queued()), false},
		{"a run under OverlapAllow", thrice(intact.with(run.inState(jobscript.StateRun))), true},
		{"a run in a Locker has ended", thrice(intact.with(run.ended(jobscript.OutcomeEnd))), false},
		{"too few nodes show a run", []node{intact.with(run), intact, silent}, true},
		{"too few nodes show that a tick was missed",
			[]node{intact.with(run.inState(jobscript.StateMiss)), intact, silent}, false},
	} {
		if got := NewSnapshot(jobsOf(c.nodes...)).MayBeRunning(); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}
