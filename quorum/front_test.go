package quorum

import (
	"testing"
	"time"
)

func TestFront(t *testing.T) {
	t.Parallel()
	var f front
	f.choose(5, 3)
	if n := Set(f.senders.Load()).Len(); n != 3 {
		t.Fatalf("%d senders in front, want 3", n)
	}
	f.senders.Store(0b00111)
	now := time.Now()
	f.note(4, loadLocks, now)
	if f.load.Load() {
		t.Error("a batch behind makes load")
	}
	f.note(0, loadLocks, now)
	if !f.load.Load() {
		t.Error("a crowd in front is no load")
	}
	needed := func(pending Set) int {
		return len(f.needed(5, func(i int) *request {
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
	f.note(1, 0, now.Add(time.Hour)) // nothing on needsWorker says nothing
	if !f.load.Load() {
		t.Error("empty batches end the load")
	}
	f.note(1, 1, now.Add(time.Hour))
	if f.load.Load() || needed(0b11000) > 0 {
		t.Error("a pause does not end the load")
	}
	f.swap(3, 4)
	f.swap(0, 1)
	if f.has(3) || !f.has(0) {
		t.Error("a sender has changed places with one that is not in front, or both are")
	}
	f.swap(3, 0)
	if !f.has(3) || f.has(0) {
		t.Error("a sender in front has not given its place")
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
		f, now := front{}, time.Now()
		f.senders.Store(1)
		for range 1000 {
			f.note(0, tc.locks, now)
			now = now.Add(tc.every)
		}
		if got := f.load.Load(); got != tc.load {
			t.Errorf("%s: load %v, want %v", what, got, tc.load)
		}
		for range 100 {
			f.note(0, 1, now)
			now = now.Add(loadSpan / 10)
		}
		if f.load.Load() {
			t.Errorf("%s: load goes on after it", what)
		}
	}
}

// A message to a node behind the front leaves when half of its time is over; one about a tick
// leaves at once.
func TestHurry(t *testing.T) {
	t.Parallel()
	e := New(nil, Settings{NodeTimeout: time.Second})
	for what, tc := range map[string]struct {
		command *Command
		urgent  bool
		least   time.Duration // of the planned time
	}{
		"a release": {command: e.releaseMessage(new(releaseParcel), Keys{Name: "k", Token: "t"}), least: 5 * time.Second},
		"fetched":   {command: e.releaseMessage(new(releaseParcel), Keys{Name: "k", Token: "t"}), urgent: true},
		"a commit":  {command: e.commitMessage(Commit{Name: "k"})},
	} {
		s := newSender(e, nil, 0, nil)
		s.closed = true // sets no timer
		begin := time.Now()
		s.departs = begin.Add(time.Hour)
		s.hurry(&request{command: tc.command, urgent: tc.urgent, deadline: e.moment(begin.Add(20 * time.Second))})
		if tc.least == 0 != s.departs.IsZero() {
			t.Errorf("%s: departs at %v", what, s.departs)
		}
		if got := s.departs.Sub(begin); tc.least > 0 && (got < tc.least || got > 20*time.Second) {
			t.Errorf("%s: departs after %v, want half of what is left of 20s", what, got)
		}
	}
}

func TestAssumeLoad(t *testing.T) {
	t.Parallel()
	e := New(nil, Settings{NodeTimeout: time.Second})
	e.AssumeLoad()
	e.front.senders.Store(1)
	for i := range 3 {
		e.front.note(0, 1, time.Now().Add(time.Duration(i)*time.Hour))
	}
	if !e.front.load.Load() {
		t.Error("load that is assumed has ended")
	}
}

// A node in front that gives no vote changes places with one that does.
func TestANodeThatGivesNoVoteLeavesTheFront(t *testing.T) {
	t.Parallel()
	e := New(nil, Settings{NodeTimeout: time.Second})
	for i := range 5 {
		e.senders = append(e.senders, newSender(e, nil, i, nil))
	}
	e.front.senders.Store(0b00111)
	e.votes(3, false)
	e.votes(1, false)
	if got := Set(e.front.senders.Load()); got != 0b10101 {
		t.Errorf("senders %05b in front, want 10101", got)
	}
}
