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
	inBubble(t, 5, func(r *fixture) {
		r.mustLock(r.user(redlock.Config{Identity: "web-3:4711"}), "k")
		b := r.user(redlock.Config{})
		r.warmUp(b)
		wantText(t, r.tryLock(b, "k"), `redlock: lock "k": held by another; 0 of 5 votes, 3 needed; `+
			`held by web-3:4711 for another 10s unless renewed`)
		synctest.Wait()
	})
}

// A program that takes the same lock twice waits for itself. The error must show that.
func TestTextOfALockHeldBySelf(t *testing.T) {
	t.Parallel()
	inBubble(t, 5, func(r *fixture) {
		a := r.user(redlock.Config{Identity: "web-3:4711"})
		r.mustLock(a, "k")
		own := `; held by web-3:4711, this client's own identity, for another `
		if text := fmt.Sprint(r.tryLock(a, "k")); !strings.Contains(text, own) {
			t.Errorf("got %q, want %q", text, own)
		}
		_, err := a.Lock(r.withTimeout(time.Second), "k")
		if text := fmt.Sprint(err); !strings.Contains(text, own) {
			t.Errorf("after a wait: got %q, want %q", text, own)
		}
		// "Held by another" and "this client's own" in one line would contradict each other.
		wantText(t, r.tryLock(a, "k"), `redlock: lock "k": already held, perhaps by the caller itself; `+
			`0 of 5 votes, 3 needed; held by web-3:4711, this client's own identity, for another 9s `+
			`unless renewed`)
		if !errors.Is(err, redlock.ErrHeld) {
			t.Errorf("got %v, want %v", err, redlock.ErrHeld)
		}
		b := r.user(redlock.Config{Identity: "web-4:4711"})
		if text := fmt.Sprint(r.tryLock(b, "k")); strings.Contains(text, "own") {
			t.Errorf("another client's error: got %q", text)
		}
		synctest.Wait()
	})
}

// Any writer to the nodes can set the value of a lock. The value must be quoted before it reaches
// logs and terminals.
func TestTextOfAnUnprintableHolder(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(r *fixture) {
		u := r.user(redlock.Config{})
		r.warmUp(u)
		for value, shown := range map[string]string{
			"a\x1b[31m\nb":             `"a\x1b[31m\nb"`,
			strings.Repeat("z", 1<<20): `"` + strings.Repeat("z", redlock.MaxIdentityLen) + `"`,
			"größer/1":                 "größer/1",
		} {
			r.setKey("k", value, time.Minute)
			wantText(t, r.tryLock(u, "k"), `redlock: lock "k": held by another; 0 of 3 votes, 2 needed; `+
				`held by `+shown+` for another 1m0s unless renewed`)
		}
		synctest.Wait()
	})
}

// Regression test: errors that concern no lock named the lock "".
func TestTextWithoutAName(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(r *fixture) {
		u := r.user(redlock.Config{})
		ctx, cancel := context.WithCancel(r.Context())
		cancel()
		wantText(t, u.Admit(ctx), `redlock: admit: context canceled`)
		wantText(t, new(redlock.Lock).Unlock(ctx), `redlock: unlock: not held`)
	})
}

// The remaining quarantine must not be shown as the remaining TTL of another client's key.
func TestTextOfQuarantinedNodesAndAForeignKey(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(r *fixture) {
		u := r.user(redlock.Config{})
		r.warmUp(u)
		r.nodes[1].Forget()
		r.nodes[2].Forget()
		r.nodes[0].Set("k", "ql1:web-3:4711/!", 2*time.Second)
		delayReplies(10*time.Millisecond, r.nodes[1:]...) // so that node 0 answers before the verdict
		err := r.tryLock(u, "k")
		r.wantErr(err, redlock.ErrNoQuorum)
		if left := r.roundError(err).Remaining; left <= 2*time.Second {
			r.Fatalf("Remaining is %v, want the longer quarantine of the nodes", left)
		}
		if text := err.Error(); !strings.Contains(text, "found a key of web-3:4711;") {
			r.Errorf("got %q, want no duration after the key's owner", text)
		}
	})
}

// Regression test: "no quorum" next to "4 of 5 votes, 3 needed" looked like a contradiction.
func TestTextOfAFailureWithEnoughVotes(t *testing.T) {
	t.Parallel()
	t.Run("the votes came too late", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 5, func(r *fixture) {
			u := r.user(redlock.Config{TTL: time.Second})
			r.warmUp(u)
			delayReplies(10*time.Millisecond, r.nodes...)
			time.AfterFunc(5*time.Millisecond, func() { u.clock.stepWall(2 * time.Second) })
			err := r.tryLock(u, "k")
			r.wantErr(err, redlock.ErrNoQuorum)
			wantText(t, err, fmt.Sprintf(`redlock: lock "k": no quorum; %d of 5 votes, 3 needed, but the `+
				`round took longer than the validity of a TTL of 1s`, r.roundError(err).Votes))
			time.Sleep(time.Second)
		})
	})
	t.Run("the fencing token was not stored", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 3, func(r *fixture) {
			u := r.user(redlock.Config{})
			r.warmUp(u)
			ahead := fmt.Sprint(time.Now().Add(time.Hour).UnixMicro())
			r.nodes[0].SetHash("ql:h:k", map[string]string{"token": ahead}, time.Hour)
			r.nodes[1].Refuse("ERR no", "raise")
			r.nodes[2].Refuse("ERR no", "raise", "acquire")
			err := r.tryLock(u, "k")
			r.wantErr(err, redlock.ErrNoQuorum)
			if text := err.Error(); !strings.Contains(text,
				"; 2 of 3 votes, 2 needed, but too few nodes stored the fencing token in time; ") {
				t.Errorf("got %q, want the vote count and the real cause", text)
			}
		})
	})
}

// If Unlock finds that the keys have expired, the error must not mention votes.
func TestTextOfAnUnlockAfterALoss(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(r *fixture) {
		u := r.user(redlock.Config{TTL: time.Second})
		r.warmUp(u)
		l := r.mustLock(u, "k", redlock.WithoutRenewal())
		time.Sleep(2 * time.Second)
		err := l.Unlock(r.Context())
		r.wantErr(err, redlock.ErrNotHeld, redlock.ErrLost)
		wantText(t, err, `redlock: unlock "k": not held, lost (its validity expired)`)
		l = r.mustLock(u, "k", redlock.WithMaxHold(500*time.Millisecond))
		time.Sleep(time.Second)
		err = l.Unlock(r.Context())
		r.wantErr(err, redlock.ErrNotHeld, redlock.ErrLost)
		wantText(t, err, `redlock: unlock "k": not held, lost (it reached its WithMaxHold of 500ms)`)
	})
}

// If several nodes have the same error, the text has it only once, but each node keeps its
// NodeError.
func TestTextGroupsNodesWithTheSameError(t *testing.T) {
	t.Parallel()
	inBubble(t, 5, func(r *fixture) {
		u := r.user(redlock.Config{})
		r.warmUp(u)
		for _, i := range []int{0, 2} {
			r.nodes[i].SetHash("k", map[string]string{"the application's": "data"}, 0)
		}
		r.nodes[1].Faults().Down(true)
		err := r.tryLock(u, "k")
		r.wantErr(err, redlock.ErrNoQuorum)
		text := err.Error()
		if !strings.Contains(text, "; nodes node0:6379, node2:6379: lock: the name is in "+
			"use for something that is not a lock: WRONGTYPE ") ||
			strings.Count(text, "WRONGTYPE") != 1 || !strings.Contains(text, "; node node1:6379: lock: ") {
			t.Errorf("got %q, want WRONGTYPE once with its two nodes, and the error of node1", text)
		}
		var names []string
		for _, e := range r.roundError(err).Unwrap() {
			var node *redlock.NodeError
			if errors.As(e, &node) {
				names = append(names, node.Node)
			}
		}
		want := []string{"node0:6379", "node1:6379", "node2:6379"}
		if slices.Sort(names); !slices.Equal(names, want) {
			t.Errorf("NodeErrors of %q, want of %q", names, want)
		}
	})
}
