package quorum

import (
	"testing"
	"time"
)

// TestWhichAcquiresShareACall: acquires share a call if they differ only in the lock, also when one
// with another TTL came between them.
func TestWhichAcquiresShareACall(t *testing.T) {
	t.Parallel()
	e := New(nil, Settings{MaxTTL: time.Minute})
	token, proposed := "ql1:me/1", uint64(7)
	acquire := func(name string, ttl time.Duration) *Command {
		return e.acquireMessage(new(acquireParcel), name, &token, ttl, &proposed)
	}
	a, long, b := acquire("a", time.Second), acquire("a", 2*time.Second), acquire("b", time.Second)
	e.noteMaxTTL(time.Hour)
	later := acquire("b", time.Second)
	for _, tc := range []struct {
		what        string
		one, other  *Command
		share       bool
		ttl, larger string // of the other
	}{
		{"two locks", a, b, true, "1000", "60000"},
		{"another TTL", a, long, false, "2000", "60000"},
		{"a larger MaxTTL heard of between them", a, later, false, "1000", "3600000"},
	} {
		if got := tc.one.SharesWith(tc.other); got != tc.share {
			t.Errorf("%s: they share a call: got %t, want %t", tc.what, got, tc.share)
		}
		words := tc.other.Words()
		if ttl, larger := words[5], words[11]; ttl != tc.ttl || larger != tc.larger {
			t.Errorf("%s: got a TTL of %s and a largest MaxTTL of %s, want %s and %s",
				tc.what, ttl, larger, tc.ttl, tc.larger)
		}
	}
}

// TestWhichTicksShareACall: claims and commits for the same instant share a call, whatever was
// asked for between them.
func TestWhichTicksShareACall(t *testing.T) {
	t.Parallel()
	e := New(nil, Settings{MaxTTL: time.Minute})
	claim := func(c Claim) *Command {
		return &Command{Common: e.claimCommon(c)}
	}
	at := Claim{TTL: time.Second, Tick: 1000, Life: time.Hour}
	later, leaving, living := at, at, at
	later.Tick, leaving.Leave, living.Life = 2000, true, 2*time.Hour
	one := claim(at)
	for what, other := range map[string]Claim{"instant": later, "mode": leaving, "life": living} {
		if claim(other).SharesWith(one) {
			t.Errorf("claims with another %s share a call", what)
		}
	}
	if !claim(at).SharesWith(one) {
		t.Error("two claims of one instant do not share a call")
	}
	run := Commit{Name: "a", Tick: 1000, State: "run"}
	skip, next, other := run, run, run
	skip.State, next.Tick, other.Name = "skip", 2000, "b"
	first := e.commitMessage(run)
	if e.commitMessage(skip).SharesWith(first) || e.commitMessage(next).SharesWith(first) {
		t.Error("commits of another state or instant share a call")
	}
	if !e.commitMessage(other).SharesWith(first) {
		t.Error("two commits of one instant do not share a call")
	}
}
