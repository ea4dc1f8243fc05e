package quorum

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestPreferred(t *testing.T) {
	t.Parallel()
	var p preferred
	p.choose(5, 3)
	if n := Set(p.senders.Load()).Len(); n != 3 {
		t.Fatalf("%d preferred senders, want 3", n)
	}
	p.senders.Store(0b00111)
	now := time.Now()
	p.note(4, loadLocks, now)
	if p.load.Load() {
		t.Error("a batch behind makes load")
	}
	p.note(0, loadLocks, now)
	if !p.load.Load() {
		t.Error("a crowd at a preferred node is no load")
	}
	needed := func(pending Set) int {
		return len(p.needed(5, func(i int) *request {
			if pending.Has(i) {
				return &request{}
			}
			return nil
		}))
	}
	for pending, want := range map[Set]int{0: 0, 0b00100: 0, 0b01000: 1, 0b11000: 2, 0b11001: 0} {
		if got := needed(pending); got != want {
			t.Errorf("pending %b: %d messages are needed, want %d", pending, got, want)
		}
	}
	p.note(1, 0, now.Add(time.Hour)) // a batch without locks says nothing
	if !p.load.Load() {
		t.Error("empty batches end the load")
	}
	p.note(1, 1, now.Add(time.Hour))
	if p.load.Load() || needed(0b11000) > 0 {
		t.Error("a pause does not end the load")
	}
	p.swap(3, 4)
	p.swap(0, 1)
	if p.has(3) || !p.has(0) {
		t.Error("a sender has changed places with one that is not preferred, or both are")
	}
	p.swap(3, 0)
	if !p.has(3) || p.has(0) {
		t.Error("a preferred sender has not given its place")
	}
}

// Load is measured over a while. Many messages at one moment are no load.
func TestWhatLoadIs(t *testing.T) {
	t.Parallel()
	for what, tc := range map[string]struct {
		every time.Duration
		locks int
		load  bool
	}{
		"one caller without a pause":    {every: 200 * time.Microsecond, locks: 1, load: true},
		"a few callers without a pause": {every: time.Millisecond, locks: 8, load: true},
		"a lock each 5 ms":              {every: 5 * time.Millisecond, locks: 3},
		"a dozen locks each second":     {every: time.Second, locks: 12},
	} {
		p, now := preferred{}, time.Now()
		p.senders.Store(1)
		for range 1000 {
			p.note(0, tc.locks, now)
			now = now.Add(tc.every)
		}
		if got := p.load.Load(); got != tc.load {
			t.Errorf("%s: load %v, want %v", what, got, tc.load)
		}
		for range 100 {
			p.note(0, 1, now)
			now = now.Add(loadSpan / 10)
		}
		if p.load.Load() {
			t.Errorf("%s: load goes on after it", what)
		}
	}
}

func TestAssumeLoad(t *testing.T) {
	t.Parallel()
	e := New(nil, Settings{NodeTimeout: time.Second})
	e.AssumeLoad()
	e.preferred.senders.Store(1)
	for i := range 3 {
		e.preferred.note(0, 1, time.Now().Add(time.Duration(i)*time.Hour))
	}
	if !e.preferred.load.Load() {
		t.Error("load that is assumed has ended")
	}
}

// A preferred node that gives no vote changes places with one that does.
func TestANodeThatGivesNoVoteIsNotPreferred(t *testing.T) {
	t.Parallel()
	e := New(nil, Settings{NodeTimeout: time.Second})
	for i := range 5 {
		e.senders = append(e.senders, newSender(e, nil, i, nil))
	}
	e.preferred.senders.Store(0b00111)
	e.votes(3, false)
	e.votes(1, false)
	if got := Set(e.preferred.senders.Load()); got != 0b10101 {
		t.Errorf("senders %05b preferred, want 10101", got)
	}
}

func TestHowLongARequestIsHeldBack(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const ms = time.Millisecond
		e := New(nil, Settings{NodeTimeout: time.Second})
		e.AssumeLoad()
		release := e.releaseMessage(new(releaseParcel), Keys{Name: "k", Token: "t"})
		s := newSender(e, nil, 0, nil)
		s.left = 0
		for what, tc := range map[string]struct {
			request
			want time.Duration
		}{
			"until the next batch":  {request{command: release, deadline: time.Second}, 25 * ms},
			"for half of its time":  {request{command: release, deadline: 6 * ms}, 3 * ms},
			"not if it is a commit": {request{command: e.commitMessage(Commit{}), deadline: time.Second}, 0},
		} {
			if got := s.notBefore(&tc.request); got != tc.want {
				t.Errorf("%s: %v, want %v", what, got, tc.want)
			}
		}
	})
}

// The preferred nodes can answer before a request is handed to the senders of the others.
func TestARequestThatIsNeededAlreadyIsNotHeldBack(t *testing.T) {
	t.Parallel()
	e := New(nil, Settings{NodeTimeout: time.Second})
	e.AssumeLoad()
	s := newSender(e, nil, 0, nil)
	s.left, s.starting = time.Minute, true // nothing is sent
	r := &request{command: e.releaseMessage(new(releaseParcel), Keys{Name: "k"}), deadline: time.Hour}
	s.leaveNow(r)
	s.submit(r)
	s.watch.timer.Stop()
	if s.leaves > 0 {
		t.Errorf("held back until %v", s.leaves)
	}
}
