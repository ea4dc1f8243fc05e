package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// wantText fails the test unless the error has exactly this text.
func wantText(t *testing.T, err error, want string) {
	t.Helper()
	if got := fmt.Sprint(err); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

// Regression test: the error for a held lock said "0 of 5 nodes", as if no node had answered, and
// "for another 10s", as if that were guaranteed.
func TestTextOfAHeldLock(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		f.MustLock(f.User(redlock.Config{Identity: "web-3:4711"}), "k")
		b := f.User(redlock.Config{})
		f.WarmUp(b)
		wantText(t, f.TryLock(b, "k"), `redlock: lock "k": held by another; `+
			`held by web-3:4711 (expires in 10s unless released or renewed)`)
		synctest.Wait()
	})
}

// The holder is usually another request of a service, so the error must not blame the caller.
func TestTextOfALockHeldBySelf(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		a := f.User(redlock.Config{Identity: "web-3:4711"})
		l := f.MustLock(a, "k")
		const own = `redlock: lock "k": held by another call of this process`
		wantText(t, f.TryLock(a, "k"), own)
		_, err := a.Lock(f.WithTimeout(time.Second), "k")
		wantText(t, err, own+", context deadline exceeded")
		for range 2 {
			go a.Lock(f.WithTimeout(2*time.Second), "k")
		}
		_, err = a.Lock(f.Context(), "k", redlock.WithMaxWait(time.Second))
		wantText(t, err, own+", WithMaxWait reached (3 calls of this client were waiting)")
		time.Sleep(2 * time.Second)
		f.WantErr(l.Unlock(f.Context()))

		// Processes can share an identity.
		f.MustLock(f.User(redlock.Config{Identity: "web-3:4711"}), "k")
		wantText(t, f.TryLock(a, "k"), `redlock: lock "k": already held; held by web-3:4711,`+
			` this client's own identity (expires in 10s unless released or renewed)`)
		synctest.Wait()
	})
}

// On some servers the last braces of a key are its hash tag, so those in a name defeat the Prefix.
func TestTextOfANameWithBraces(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		u := f.User(redlock.Config{Prefix: "{shop}:"})
		f.WarmUp(u)
		f.Nodes[0].Refuse("CROSSSLOT Keys in request don't hash to the same slot")
		const want = "remove the braces from the name"
		if text := fmt.Sprint(f.TryLock(u, "order:{42}")); !strings.Contains(text, want) {
			t.Errorf("got %q, want %q", text, want)
		}
	})
}

// Any writer to the nodes can set the value of a lock. The value must be quoted before it reaches
// logs and terminals.
func TestTextOfAnUnprintableHolder(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		f.WarmUp(u)
		for value, shown := range map[string]string{
			"a\x1b[31m\nb":             `"a\x1b[31m\nb"`,
			strings.Repeat("z", 1<<20): `"` + strings.Repeat("z", redlock.MaxIdentityLen) + `"`,
			"größer/1":                 "größer/1",
		} {
			f.SetKey("k", value, time.Minute)
			wantText(t, f.TryLock(u, "k"), `redlock: lock "k": held by another; `+
				`held by `+shown+` (expires in 1m0s unless released or renewed)`)
		}
		synctest.Wait()
	})
}

// Regression test: errors that concern no lock named the lock "".
func TestTextWithoutAName(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		ctx, cancel := context.WithCancel(f.Context())
		cancel()
		wantText(t, u.Admit(ctx), `redlock: admit: context canceled`)
		wantText(t, new(redlock.Lock).Unlock(ctx), `redlock: unlock: not held`)
	})
}

// The remaining quarantine must not be shown as the remaining TTL of another client's key.
func TestTextOfQuarantinedNodesAndAForeignKey(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		f.WarmUp(u)
		f.Nodes[1].RestartEmpty()
		f.Nodes[2].RestartEmpty()
		f.Nodes[0].Set("k", "ql1:web-3:4711/!", 2*time.Second)
		fixture.DelayReplies(10*time.Millisecond,
			f.Nodes[1:]...) // so that node 0 answers before the verdict
		err := f.TryLock(u, "k")
		f.WantErr(err, redlock.ErrNoQuorum)
		if left := f.RoundError(err).Remaining; left <= 2*time.Second {
			f.Fatalf("Remaining is %v, want the longer quarantine of the nodes", left)
		}
		if text := err.Error(); !strings.Contains(text, "found a key of web-3:4711;") {
			f.Errorf("got %q, want no duration after the key's owner", text)
		}
	})
}

// Regression test: "no quorum" next to "4 of 5 votes, 3 needed" looked like a contradiction.
func TestTextOfAFailureWithEnoughVotes(t *testing.T) {
	t.Parallel()
	t.Run("the votes came too late", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 5, func(f *fixture.Fake) {
			u := f.User(redlock.Config{TTL: time.Second})
			f.WarmUp(u)
			fixture.DelayReplies(10*time.Millisecond, f.Nodes...)
			time.AfterFunc(5*time.Millisecond, func() { u.Clock.StepWall(2 * time.Second) })
			err := f.TryLock(u, "k")
			f.WantErr(err, redlock.ErrNoQuorum)
			wantText(t, err, fmt.Sprintf(`redlock: lock "k": no quorum; %d of 5 votes, 3 needed, but the `+
				`round took longer than the validity of a TTL of 1s`, f.RoundError(err).Votes))
			time.Sleep(time.Second)
		})
	})
	t.Run("the fencing token was not stored", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 3, func(f *fixture.Fake) {
			u := f.User(redlock.Config{})
			f.WarmUp(u)
			ahead := fmt.Sprint(time.Now().Add(time.Hour).UnixMicro())
			f.Nodes[0].SetHash("ql:h:k", map[string]string{"token": ahead}, time.Hour)
			f.Nodes[1].Refuse("ERR no", "raise")
			f.Nodes[2].Refuse("ERR no", "raise", "acquire")
			err := f.TryLock(u, "k")
			f.WantErr(err, redlock.ErrNoQuorum)
			if text := err.Error(); !strings.Contains(text,
				"; 2 of 3 votes, 2 needed, but the fencing token was not stored in time; ") {
				t.Errorf("got %q, want the vote count and the real cause", text)
			}
		})
	})
}

// If Unlock finds that the keys have expired, the error must not mention votes.
func TestTextOfAnUnlockAfterALoss(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := f.User(redlock.Config{TTL: time.Second})
		f.WarmUp(u)
		l := f.MustLock(u, "k", redlock.WithoutRenewal())
		time.Sleep(2 * time.Second)
		err := l.Unlock(f.Context())
		f.WantErr(err, redlock.ErrNotHeld, redlock.ErrLost)
		wantText(t, err, `redlock: unlock "k": not held, lock lost (its validity expired)`)
		l = f.MustLock(u, "k", redlock.WithMaxHold(500*time.Millisecond))
		time.Sleep(time.Second)
		err = l.Unlock(f.Context())
		f.WantErr(err, redlock.ErrNotHeld, redlock.ErrLost)
		wantText(t, err, `redlock: unlock "k": not held, lock lost (it reached its WithMaxHold of 500ms)`)
	})
}

// If several nodes have the same error, the text has it only once, but each node keeps its
// NodeError.
func TestTextGroupsNodesWithTheSameError(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		f.WarmUp(u)
		for _, i := range []int{0, 2} {
			f.Nodes[i].SetHash("k", map[string]string{"the application's": "data"}, 0)
		}
		f.Nodes[1].Faults().Down(true)
		err := f.TryLock(u, "k")
		f.WantErr(err, redlock.ErrNoQuorum)
		text := err.Error()
		if !strings.Contains(text, "; nodes node0:6379, node2:6379: lock: the name is in "+
			"use for something that is not a lock: WRONGTYPE ") ||
			strings.Count(text, "WRONGTYPE") != 1 || !strings.Contains(text, "; node node1:6379: lock: ") {
			t.Errorf("got %q, want WRONGTYPE once with its two nodes, and the error of node1", text)
		}
		var names []string
		for _, e := range f.RoundError(err).Unwrap() {
			if node, ok := errors.AsType[*redlock.NodeError](e); ok {
				names = append(names, node.Node)
			}
		}
		want := []string{"node0:6379", "node1:6379", "node2:6379"}
		if slices.Sort(names); !slices.Equal(names, want) {
			t.Errorf("NodeErrors of %q, want of %q", names, want)
		}
	})
}

// The most common node error is the likely cause, so it comes first.
func TestMostCommonNodeErrorComesFirst(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		f.WarmUp(u)
		f.Nodes[0].Faults().Down(true)
		for _, n := range f.Nodes[3:] {
			n.Refuse("WRONGPASS invalid username-password pair or user is disabled.")
		}
		err := f.TryLock(u, "k")
		if text := fmt.Sprint(err); !strings.Contains(text,
			"3 needed; nodes node3:6379, node4:6379: lock: refused the password: ") {
			t.Errorf("got %q, want the refused passwords first", text)
		}
	})
}

// Regression test: the only log line about a missing password said that the node's independence
// could not be checked.
func TestTheLogNamesAMissingPassword(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		for _, n := range f.Nodes {
			n.Refuse("NOAUTH Authentication required.")
		}
		a := f.Process(redlock.Config{})
		err := f.TryLock(&a.User, "k")
		if text := fmt.Sprint(err); !strings.Contains(text, ": lock: requires a password: ") {
			t.Errorf("got %q, want it to mention the missing password", text)
		}
		if text := a.Log.String(); !strings.Contains(text, `error="requires a password`) ||
			strings.Contains(text, "independent") {
			t.Errorf("got log %s, want only the missing password", text)
		}
	})
}

func TestOneNodeWithAWrongPasswordSaysNothingOfVotes(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		f.Nodes[0].Refuse("WRONGPASS invalid username-password pair or user is disabled.")
		a := f.Process(redlock.Config{})
		err := f.TryLock(&a.User, "k")
		text := fmt.Sprint(err, a.Log.String())
		if !strings.Contains(text, "refused the password") || strings.Contains(text, "vot") {
			t.Errorf("got %s, want the password and no votes", text)
		}
	})
}

// A node can reply with arbitrary bytes. Errors must stay printable.
func TestNodeRepliesAreSafeToPrint(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		a := f.Process(redlock.Config{})
		for _, n := range f.Nodes {
			n.Refuse("ERR \x1b[2J\u202e\u009b\xff")
		}
		err := f.TryLock(&a.User, "k")
		texts := []string{err.Error(), f.RoundError(err).Errs[0].Err.Error(),
			a.Nodes(f.Context())[0].Err.Error()}
		for _, text := range texts {
			if !safetext.IsPlain(text) || !strings.Contains(text, `ERR \x1b[2J\u202e\u009b\xff`) {
				t.Errorf("got %q, want the reply escaped", text)
			}
		}
	})
}
