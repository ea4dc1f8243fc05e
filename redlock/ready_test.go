package redlock_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

const wrongPassword = "WRONGPASS invalid username-password pair or user is disabled."

// wantReady wants that Ready succeeds after a time in this range, and that the next try wins.
func (f *fixture) wantReady(u *user, low, high time.Duration) {
	f.Helper()
	began := time.Now()
	f.wantErr(u.Ready(f.withTimeout(time.Minute)))
	f.wantTook(began, low, high)
	f.mustLock(u, "report")
}

// wantNotReady wants that Ready waits until its deadline, and that its error has this text.
func (f *fixture) wantNotReady(c *redlock.Client, limit time.Duration, text string) {
	f.Helper()
	err := c.Ready(f.withTimeout(limit))
	f.wantErr(err, redlock.ErrNoQuorum, context.DeadlineExceeded)
	if !strings.Contains(fmt.Sprint(err), text) {
		f.Errorf("got %v, want %q", err, text)
	}
}

func TestReadyTakesNoLockAndIgnoresAMinority(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(*fixture, *user){
		"none":    func(*fixture, *user) {},
		"silent":  func(_ *fixture, u *user) { u.cut(0) },
		"refuses": func(f *fixture, _ *user) { f.nodes[0].Refuse(wrongPassword) },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, 3, func(f *fixture) {
				u := f.user(redlock.Config{})
				fault(f, u)
				f.wantErr(u.Ready(f.withTimeout(time.Second)))
				if got := f.nodes[1].Keys(); len(got) != 1 {
					f.Errorf("got the keys %v, want only ql:node", got)
				}
			})
		})
	}
}

func TestReadyWaitsForAQuarantineBesideASilentNode(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		u := f.user(redlock.Config{})
		f.warmUp(u)
		u.cut(0)
		f.nodes[1].Flush()
		f.wantReady(u, redlock.DefaultTTL, redlock.DefaultTTL+3*time.Second)
	})
}

func TestReadyWaitsWhileWaitingCanHelp(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		u := f.user(redlock.Config{})
		f.nodes[0].Refuse(wrongPassword)
		f.nodes[1].Faults().Down(true)
		f.nodes[2].Refuse("LOADING Redis is loading the dataset in memory")
		f.wantNotReady(u.Client, 5*time.Second, "connection refused")
		time.AfterFunc(5*time.Second, func() {
			f.nodes[1].Faults().Down(false)
			f.nodes[2].Refuse("")
		})
		f.wantReady(u, 5*time.Second, 6*time.Second)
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
		inBubble(t, 3, func(f *fixture) {
			f.nodes[0].Refuse(reply, scripts...)
			f.nodes[1].Refuse(reply, scripts...)
			u := f.user(redlock.Config{})
			u.cut(2)
			began := time.Now()
			err := u.Ready(f.withTimeout(time.Minute))
			f.wantErr(err, redlock.ErrNoQuorum)
			f.wantTook(began, 0, time.Millisecond)
			if !strings.Contains(fmt.Sprint(err), "remedy: ") {
				f.Errorf("%s: got %v, want a remedy", reply, err)
			}
		})
	}
}

func TestReadyExpectsNoVoteOfAJoiningNode(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		f.nodes[0].Refuse(wrongPassword)
		u := f.joiningUser(redlock.Config{})
		f.wantErr(u.Ready(f.withTimeout(time.Minute)), redlock.ErrNoQuorum)
	})
}

func TestReadySucceedsAtAnyDistanceAtWhichALockDoes(t *testing.T) {
	t.Parallel()
	for _, percent := range []time.Duration{20, 32, 40, 60, 95} {
		inBubble(t, 3, func(f *fixture) {
			f.nodes[0].Refuse(wrongPassword) // its answer and the near node's are a quick majority
			f.nodes[2].FlushScripts()        // the first lock has no time for NOSCRIPT
			delayReplies(shortTimeout*percent/100, f.nodes[2])
			f.wantReady(f.user(redlock.Config{NodeTimeout: shortTimeout}), 0, 5*time.Second)
		})
	}
}

func TestReadyFailsOnANodeThatIsTooDistantForALock(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(f *fixture) {
		delayReplies(shortTimeout*101/100, f.nodes...)
		u := f.user(redlock.Config{NodeTimeout: shortTimeout})
		f.wantNotReady(u.Client, 5*time.Second, "in time")
	})
}

func TestReadyAddsUpNoVotesFromDifferentTimes(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		u := f.user(redlock.Config{})
		f.warmUp(u)
		f.nodes[1].Flush()
		f.nodes[2].Faults().Down(true)
		time.AfterFunc(5*time.Second, func() { u.cut(0) })
		f.wantNotReady(u.Client, 15*time.Second, "1 of 3 votes")
	})
}

func TestReadyWaitsBesideAnEarlierList(t *testing.T) {
	t.Parallel()
	onVotingNodes(t, func(f *fixture) {
		f.wantGrant(f.pod("old", "ABC"))
		delayReplies(10*time.Millisecond, f.nodes[0]) // the only node that has the earlier list
		f.wantNotReady(f.pod("new", "ADE").Client, 5*time.Second, "another list of nodes came first")
	})
}

// The new client reaches only D at first. Then A returns, which has the earlier list.
func TestReadyWithAMinorityLetsNoLockSkipTheLists(t *testing.T) {
	t.Parallel()
	onVotingNodes(t, func(f *fixture) {
		f.pod("old", "ABC")
		time.Sleep(time.Minute)
		delayReplies(time.Millisecond, f.nodes[3]) // so that D answers after A and E have failed
		later := f.pod("new", "ADE")
		a, e := later.links['A'].Faults(), later.links['E'].Faults()
		a.Down(true)
		e.Down(true)
		time.AfterFunc(3*time.Second, func() { a.Down(false) })
		if err := later.Ready(f.withTimeout(10 * time.Second)); err == nil {
			f.Error("Ready has succeeded beside an earlier list")
		}
		f.wantRefusal(later)
	})
}

// The new client reaches only D, and then only E. A, which has the earlier list, returns last.
func TestReadyWithVotesFromDifferentTimesLetsNoLockSkipTheLists(t *testing.T) {
	t.Parallel()
	onVotingNodes(t, func(f *fixture) {
		f.pod("old", "ABC")
		time.Sleep(time.Minute)
		delayReplies(time.Millisecond, f.nodes...) // so that none answers before it is down
		later := f.pod("new", "ADE")
		a, d, e := later.links['A'].Faults(), later.links['D'].Faults(), later.links['E'].Faults()
		a.Down(true)
		e.Down(true)
		time.AfterFunc(time.Second, func() { d.Down(true) })
		time.AfterFunc(2*time.Second, func() { e.Down(false) })
		time.AfterFunc(5*time.Second, func() { a.Down(false) })
		if err := later.Ready(f.withTimeout(10 * time.Second)); err == nil {
			f.Error("Ready has succeeded beside an earlier list")
		}
		f.wantRefusal(later)
	})
}

// The first check of the lists must succeed there too.
func TestReadyChecksTheListsOnDistantNodes(t *testing.T) {
	t.Parallel()
	for _, percent := range []time.Duration{40, 60, 95} {
		onVotingNodes(t, func(f *fixture) {
			short := func(cfg *redlock.Config) { cfg.NodeTimeout = shortTimeout }
			delayReplies(shortTimeout*percent/100, f.nodes...)
			f.wantReady(&user{Client: f.pod("first", "ABC", short).Client}, 0, 5*time.Second)
			time.Sleep(time.Minute)
			f.wantNotReady(f.pod("later", "ADE", short).Client, 5*time.Second, "another list")
		})
	}
}

func TestReadyEndsWithItsContextOrTheClient(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(f *fixture) {
		u := f.user(redlock.Config{})
		u.cut(0)
		f.wantErr(u.Ready(f.withTimeout(0)), context.DeadlineExceeded)
		f.wantNotReady(u.Client, time.Second, "node0:6379")
		time.AfterFunc(time.Second, func() { u.Close() })
		f.wantErr(u.Ready(f.Context()), redlock.ErrClosed)
		f.wantErr(u.Ready(f.Context()), redlock.ErrClosed)
		var missing context.Context
		f.wantErr(u.Ready(missing), redlock.ErrInvalid)
		f.wantErr(new(redlock.Client).Ready(f.Context()), redlock.ErrInvalid)
	})
}
