package member

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobcommand"
	"github.com/quorumlock/quorumlock/internal/nodes/guard"
	"github.com/quorumlock/quorumlock/internal/nodes/timing"
	"github.com/quorumlock/quorumlock/internal/protocol/command"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

func TestPreferred(t *testing.T) {
	t.Parallel()
	var p preferred
	p.choose(5, 3, 0)
	if n := vote.Set(p.nodes.Load()).Len(); n != 3 {
		t.Fatalf("%d preferred nodes, want 3", n)
	}
	p.nodes.Store(0b00111)
	now := time.Now()
	p.countLocks(4, loadLocks, now)
	if p.underLoad.Load() {
		t.Error("requests to a node that is not preferred count as load")
	}
	p.countLocks(0, loadLocks, now)
	if !p.underLoad.Load() {
		t.Error("many requests to a preferred node do not count as load")
	}
	needed := func(pending vote.Set) int {
		return len(p.needed(5, func(i int) *Request {
			if pending.Has(i) {
				return &Request{}
			}
			return nil
		}))
	}
	for pending, want := range map[vote.Set]int{0: 0, 0b00100: 0, 0b01000: 1, 0b11000: 2, 0b11001: 0} {
		if got := needed(pending); got != want {
			t.Errorf("pending %b: %d requests are needed, want %d", pending, got, want)
		}
	}
	p.countLocks(1, 0, now.Add(time.Hour))
	if !p.underLoad.Load() {
		t.Error("a batch without lock requests ended the load")
	}
	p.countLocks(1, 1, now.Add(time.Hour))
	if p.underLoad.Load() || needed(0b11000) > 0 {
		t.Error("a pause did not end the load")
	}
	p.swap(3, 4)
	p.swap(0, 1)
	if p.has(3) || !p.has(0) {
		t.Error("swap changed the set although both nodes, or neither, were preferred")
	}
	p.swap(3, 0)
	if !p.has(3) || p.has(0) {
		t.Error("swap did not replace a preferred node")
	}
}

// Load is measured over a window, so a short burst of requests is not load.
func TestLoadDetection(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		interval time.Duration
		locks    int
		load     bool
	}{
		"one caller without a pause":    {interval: 200 * time.Microsecond, locks: 1, load: true},
		"a few callers without a pause": {interval: time.Millisecond, locks: 8, load: true},
		"a lock every 5 ms":             {interval: 5 * time.Millisecond, locks: 3},
		"a dozen locks every second":    {interval: time.Second, locks: 12},
	} {
		p, now := preferred{}, time.Now()
		p.nodes.Store(1)
		for range 1000 {
			p.countLocks(0, tc.locks, now)
			now = now.Add(tc.interval)
		}
		if got := p.underLoad.Load(); got != tc.load {
			t.Errorf("%s: under load: got %v, want %v", name, got, tc.load)
		}
		for range 100 {
			p.countLocks(0, 1, now)
			now = now.Add(loadWindow / 10)
		}
		if p.underLoad.Load() {
			t.Errorf("%s: still under load after the rate dropped", name)
		}
	}
}

func TestAssumeLoad(t *testing.T) {
	t.Parallel()
	g := newOfflineGroup(1, guard.Settings{Limits: timing.Fixed(time.Second)})
	g.AssumeLoad()
	for i := range 3 {
		g.preferred.countLocks(0, 1, time.Now().Add(time.Duration(i)*time.Hour))
	}
	if !g.UnderLoad() {
		t.Error("the assumed load has ended")
	}
}

func TestPreferredNodeThatDoesNotVoteIsReplaced(t *testing.T) {
	t.Parallel()
	g := newOfflineGroup(5, guard.Settings{Limits: timing.Fixed(time.Second)})
	g.preferred.nodes.Store(0b00111)
	g.RecordVote(3, vote.Failed)
	g.RecordVote(1, vote.Failed)
	if got := g.preferred.nodes.Load(); got != 0b10101 {
		t.Errorf("nodes %05b are preferred, want 10101", got)
	}
}

// newHeldBackMember returns a member that is not preferred, in a group under load.
func newHeldBackMember() (*Group, *member) {
	g := newOfflineGroup(1, guard.Settings{Limits: timing.Fixed(time.Second)})
	g.AssumeLoad()
	g.preferred.nodes.Store(0)
	return g, g.members[0]
}

func TestHowLongARequestIsHeldBack(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const ms = time.Millisecond
		g, m := newHeldBackMember()
		m.sender.lastSent = 0
		release := g.commands.Release(new(command.ReleaseBuffer), "k", "t", 0, false)
		commit := jobcommand.NewBuilder(g.commands).Commit("", "", 0, jobcommand.CommitParams{})
		for name, tc := range map[string]struct {
			request Request
			want    time.Duration
		}{
			"a release waits until the next batch": {
				Request{command: release, deadline: time.Second}, 25 * ms},
			"a release waits for at most half of its time": {
				Request{command: release, deadline: 6 * ms}, 3 * ms},
			"a commit does not wait": {
				Request{command: commit, deadline: time.Second}, 0},
		} {
			if got := g.preferred.holdUntil(m, &tc.request); got != tc.want {
				t.Errorf("%s: got %v, want %v", name, got, tc.want)
			}
		}
	})
}

// The preferred nodes can answer before the requests to the other nodes are submitted.
func TestRequestFlushedBeforeSubmitIsNotHeldBack(t *testing.T) {
	t.Parallel()
	g, m := newHeldBackMember()
	s := &m.sender
	s.lastSent, s.starting = time.Minute, true // so that nothing is sent
	release := g.commands.Release(new(command.ReleaseBuffer), "k", "", 0, false)
	r := &Request{command: release, deadline: time.Hour}
	s.flush(r)
	s.submit(r)
	s.timer.Stop()
	if s.sendAt > 0 {
		t.Errorf("held back until %v", s.sendAt)
	}
}
