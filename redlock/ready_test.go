package redlock_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

const wrongPassword = "WRONGPASS invalid username-password pair or user is disabled."

// wantReady wants that Ready succeeds after a time in this range, and that the next try wins.
func wantReady(f *fixture.Fake, u *fixture.User, low, high time.Duration) {
	f.Helper()
	began := time.Now()
	f.WantErr(u.Ready(f.WithTimeout(time.Minute)))
	f.WantTook(began, low, high)
	f.MustLock(u, "report")
}

// wantNotReady wants that Ready waits until its deadline, and that its error has this text.
func wantNotReady(f *fixture.Fake, c *redlock.Client, limit time.Duration, text string) {
	f.Helper()
	err := c.Ready(f.WithTimeout(limit))
	f.WantErr(err, redlock.ErrNoQuorum, context.DeadlineExceeded)
	if !strings.Contains(fmt.Sprint(err), text) {
		f.Errorf("got %v, want %q", err, text)
	}
}

func TestReadyTakesNoLockAndIgnoresAMinority(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(*fixture.Fake, *fixture.User){
		"none":    func(*fixture.Fake, *fixture.User) {},
		"silent":  func(_ *fixture.Fake, u *fixture.User) { u.Cut(0) },
		"refuses": func(f *fixture.Fake, _ *fixture.User) { f.Nodes[0].Refuse(wrongPassword) },
	} {
		t.Run(name, func(t *testing.T) {
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				u := f.User(redlock.Config{})
				fault(f, u)
				f.WantErr(u.Ready(f.WithTimeout(time.Second)))
				if got := f.Nodes[1].Keys(); len(got) != 1 {
					f.Errorf("got the keys %v, want only ql:node", got)
				}
			})
		})
	}
}

func TestReadyWaitsForAQuarantineBesideASilentNode(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		f.WarmUp(u)
		u.Cut(0)
		f.Nodes[1].Flush()
		wantReady(f, u, redlock.DefaultTTL, redlock.DefaultTTL+3*time.Second)
	})
}

func TestReadyWaitsWhileWaitingCanHelp(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		f.Nodes[0].Refuse(wrongPassword)
		f.Nodes[1].Faults().Down(true)
		f.Nodes[2].Refuse("LOADING Redis is loading the dataset in memory")
		wantNotReady(f, u.Client, 5*time.Second, "connection refused")
		time.AfterFunc(5*time.Second, func() {
			f.Nodes[1].Faults().Down(false)
			f.Nodes[2].Refuse("")
		})
		wantReady(f, u, 5*time.Second, 6*time.Second)
	})
}

func TestReadyReturnsARefusalAtOnceBesideASilentNode(t *testing.T) {
	t.Parallel()
	for reply, scripts := range map[string][]string{
		wrongPassword:                     nil,
		"NOAUTH Authentication required.": nil,
		"NOPERM this user has no permissions to run the 'set' command":  {"writable"},
		"NOPERM this user has no permissions to run the 'info' command": {"info"},
	} {
		fixture.InBubble(t, 3, func(f *fixture.Fake) {
			f.Nodes[0].Refuse(reply, scripts...)
			f.Nodes[1].Refuse(reply, scripts...)
			u := f.User(redlock.Config{})
			u.Cut(2)
			began := time.Now()
			err := u.Ready(f.WithTimeout(time.Minute))
			f.WantErr(err, redlock.ErrNoQuorum)
			f.WantTook(began, 0, time.Millisecond)
			if !strings.Contains(fmt.Sprint(err), "remedy: ") {
				f.Errorf("%s: got %v, want a remedy", reply, err)
			}
		})
	}
}

func TestReadyExpectsNoVoteOfAJoiningNode(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		f.Nodes[0].Refuse(wrongPassword)
		u := joiningUser(f, redlock.Config{})
		f.WantErr(u.Ready(f.WithTimeout(time.Minute)), redlock.ErrNoQuorum)
	})
}

func TestReadySucceedsAtAnyDistanceAtWhichALockDoes(t *testing.T) {
	t.Parallel()
	for _, percent := range []time.Duration{20, 32, 40, 60, 95} {
		fixture.InBubble(t, 3, func(f *fixture.Fake) {
			f.Nodes[0].Refuse(wrongPassword) // its answer and the near node's are a quick majority
			f.Nodes[2].FlushScripts()        // the first lock has no time for NOSCRIPT
			fixture.DelayReplies(fixture.ShortTimeout*percent/100, f.Nodes[2])
			wantReady(f, f.User(redlock.Config{NodeTimeout: fixture.ShortTimeout}), 0, 5*time.Second)
		})
	}
}

func TestReadyFailsOnANodeThatIsTooDistantForALock(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		fixture.DelayReplies(fixture.ShortTimeout*101/100, f.Nodes...)
		u := f.User(redlock.Config{NodeTimeout: fixture.ShortTimeout})
		wantNotReady(f, u.Client, 5*time.Second, "in time")
	})
}

func TestReadyAddsUpNoVotesFromDifferentTimes(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		f.WarmUp(u)
		f.Nodes[1].Flush()
		f.Nodes[2].Faults().Down(true)
		time.AfterFunc(5*time.Second, func() { u.Cut(0) })
		wantNotReady(f, u.Client, 15*time.Second, "1 of 3 votes")
	})
}

func TestReadyWaitsBesideAnEarlierList(t *testing.T) {
	t.Parallel()
	fixture.OnVotingNodes(t, func(f *fixture.Fake) {
		wantGrant(f, f.Pod("old", "ABC"))
		fixture.DelayReplies(10*time.Millisecond, f.Nodes[0]) // the only node that has the earlier list
		wantNotReady(f, f.Pod("new", "ADE").Client, 5*time.Second, "another list of nodes came first")
	})
}

// The new client reaches only D at first. Then A returns, which has the earlier list.
func TestReadyWithAMinorityLetsNoLockSkipTheLists(t *testing.T) {
	t.Parallel()
	fixture.OnVotingNodes(t, func(f *fixture.Fake) {
		f.Pod("old", "ABC")
		time.Sleep(time.Minute)
		fixture.DelayReplies(time.Millisecond,
			f.Nodes[3]) // so that D answers after A and E have failed
		later := f.Pod("new", "ADE")
		a, e := later.Links['A'].Faults(), later.Links['E'].Faults()
		a.Down(true)
		e.Down(true)
		time.AfterFunc(3*time.Second, func() { a.Down(false) })
		if err := later.Ready(f.WithTimeout(10 * time.Second)); err == nil {
			f.Error("Ready has succeeded beside an earlier list")
		}
		wantRefusal(f, later)
	})
}

// The new client reaches only D, and then only E. A, which has the earlier list, returns last.
func TestReadyWithVotesFromDifferentTimesLetsNoLockSkipTheLists(t *testing.T) {
	t.Parallel()
	fixture.OnVotingNodes(t, func(f *fixture.Fake) {
		f.Pod("old", "ABC")
		time.Sleep(time.Minute)
		fixture.DelayReplies(time.Millisecond, f.Nodes...) // so that none answers before it is down
		later := f.Pod("new", "ADE")
		a, d, e := later.Links['A'].Faults(), later.Links['D'].Faults(), later.Links['E'].Faults()
		a.Down(true)
		e.Down(true)
		time.AfterFunc(time.Second, func() { d.Down(true) })
		time.AfterFunc(2*time.Second, func() { e.Down(false) })
		time.AfterFunc(5*time.Second, func() { a.Down(false) })
		if err := later.Ready(f.WithTimeout(10 * time.Second)); err == nil {
			f.Error("Ready has succeeded beside an earlier list")
		}
		wantRefusal(f, later)
	})
}

// The first check of the lists must succeed there too.
func TestReadyChecksTheListsOnDistantNodes(t *testing.T) {
	t.Parallel()
	for _, percent := range []time.Duration{40, 60, 95} {
		fixture.OnVotingNodes(t, func(f *fixture.Fake) {
			short := func(cfg *redlock.Config) { cfg.NodeTimeout = fixture.ShortTimeout }
			fixture.DelayReplies(fixture.ShortTimeout*percent/100, f.Nodes...)
			wantReady(f, &fixture.User{Client: f.Pod("first", "ABC", short).Client}, 0, 5*time.Second)
			time.Sleep(time.Minute)
			wantNotReady(f, f.Pod("later", "ADE", short).Client, 5*time.Second, "another list")
		})
	}
}

func TestReadyEndsWithItsContextOrTheClient(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		u.Cut(0)
		f.WantErr(u.Ready(f.WithTimeout(0)), context.DeadlineExceeded)
		wantNotReady(f, u.Client, time.Second, "node0:6379")
		time.AfterFunc(time.Second, func() { u.Close() })
		f.WantErr(u.Ready(f.Context()), redlock.ErrClosed)
		f.WantErr(u.Ready(f.Context()), redlock.ErrClosed)
		var missing context.Context
		f.WantErr(u.Ready(missing), redlock.ErrInvalid)
		f.WantErr(new(redlock.Client).Ready(f.Context()), redlock.ErrInvalid)
	})
}
