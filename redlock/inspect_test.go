package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/internal/testing/hermetic"
	"github.com/quorumlock/quorumlock/redlock"
)

// mustInspect calls Inspect, which must get answers from a majority.
func mustInspect(f *fixture.Fake, u *fixture.User, name string) redlock.Status {
	f.Helper()
	s, err := u.Inspect(f.Context(), name)
	if err != nil {
		f.Fatalf("Inspect(%q): %v", name, err)
	}
	return s
}

func TestInspectOfAHeldLock(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		a, b := f.User(redlock.Config{Identity: "web-3:4711"}), f.User(redlock.Config{})
		l := f.MustLock(a, "k", redlock.WithoutRenewal())
		time.Sleep(4 * time.Second)
		before := fmt.Sprint(keysOn(f))
		s := mustInspect(f, b, "k")
		if s.Name != "k" || s.Holder != "web-3:4711" || s.Votes != 5 || s.Quorum != 3 || s.Nodes != 5 ||
			s.Token != l.Token() || s.Remaining != 6*time.Second || s.Waiters != 0 {
			f.Errorf("got %+v, want k held by web-3:4711 with 5 votes of 5, a quorum of 3,"+
				" the token %d, 6s remaining and no waiters", s, l.Token())
		}
		for i, n := range s.PerNode {
			want := redlock.NodeLock{Node: f.Nodes[i].Name(), Holder: "web-3:4711",
				Remaining: 6 * time.Second, Token: l.Token()}
			if n != want {
				f.Errorf("node %d: got %+v, want %+v", i, n, want)
			}
		}
		if after := fmt.Sprint(keysOn(f)); after != before {
			f.Errorf("Inspect changed what nodes have:\n%s\nwant\n%s", after, before)
		}
		f.WantErr(l.Unlock(f.Context()))
		synctest.Wait() // a majority is enough for Unlock
		s = mustInspect(f, b, "k")
		if s.Holder != "" || s.Votes != 0 || s.Remaining != 0 || s.Token != l.Token() {
			f.Errorf("after Unlock: got %+v, want no holder and an unchanged token", s)
		}
		if s = mustInspect(f, b, "never"); s.Holder != "" || s.Votes != 0 || s.Token != 0 {
			f.Errorf("an unused name: got %+v", s)
		}
	})
}

// keysOn returns all keys on the nodes.
func keysOn(f *fixture.Fake) (all [][]fakenode.Key) {
	for _, n := range f.Nodes {
		all = append(all, n.Keys())
	}
	return all
}

func TestInspectOfDisagreement(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		set := func(holders ...string) {
			for i, holder := range holders {
				f.Nodes[i].Delete("k")
				if holder != "" {
					f.Nodes[i].Set("k", "ql1:"+holder+"/x", time.Duration(i+1)*time.Second)
				}
			}
		}
		for _, c := range []struct {
			holders []string
			holder  string
			votes   int
			left    time.Duration
		}{
			{[]string{"a", "a", "a", "b", "b"}, "a", 3, 3 * time.Second},
			{[]string{"a", "a", "a", "a", "b"}, "a", 4, 3 * time.Second},
			{[]string{"a", "a", "b", "b", "c"}, "", 2, 0},
			{[]string{"a", "", "", "", ""}, "", 1, 0},
			{[]string{"", "", "", "", ""}, "", 0, 0},
		} {
			set(c.holders...)
			s := mustInspect(f, u, "k")
			if s.Holder != c.holder || s.Votes != c.votes || s.Remaining != c.left {
				f.Errorf("%q: got holder %q, %d votes, %v, want %q, %d, %v", c.holders,
					s.Holder, s.Votes, s.Remaining, c.holder, c.votes, c.left)
			}
			for i, n := range s.PerNode {
				if n.Holder != c.holders[i] {
					f.Errorf("%q: node %d: got %q", c.holders, i, n.Holder)
				}
			}
		}
		// The owner token of another library is shown as it is. A key that never expires is shown
		// as such.
		f.Nodes[0].Set("k", "c29tZXRoaW5n", 0)
		if n := mustInspect(f, u, "k").PerNode[0]; n.Holder != "c29tZXRoaW5n" || n.Remaining >= 0 {
			f.Errorf("a key with no expiry: got %+v", n)
		}
		// A key with an empty value still has a holder.
		for _, n := range f.Nodes {
			n.Set("k", "", time.Minute)
		}
		if s := mustInspect(f, u, "k"); s.Holder == "" || s.Votes != 5 || s.PerNode[0].Holder == "" {
			f.Errorf("keys with an empty value: got %+v, want a holder", s)
		}
		if held := f.RoundError(f.TryLock(u, "k")); held.Holder == "" {
			f.Errorf("keys with an empty value: got error %v, want one that names a holder", held)
		}
		f.Nodes[1].SetHash("ql:h:k", map[string]string{"token": "77"}, time.Minute)
		f.Nodes[2].SetHash("ql:h:k", map[string]string{"token": "99"}, time.Minute)
		if s := mustInspect(f, u, "k"); s.Token != 99 || s.PerNode[1].Token != 77 ||
			s.PerNode[0].Token != 0 {
			f.Errorf("fencing counters: got %+v, want the largest, and each node's", s)
		}
	})
}

func TestInspectCountsWaitersOfThisProcess(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		a, b := f.User(redlock.Config{}), f.User(redlock.Config{})
		f.MustLock(a, "k")
		ctx := f.WithTimeout(3 * time.Second)
		for range 4 {
			go b.Lock(ctx, "k")
		}
		time.Sleep(time.Second)
		if got := mustInspect(f, b, "k").Waiters; got != 4 {
			f.Errorf("%d waiters, want 4", got)
		}
		if got := mustInspect(f, a, "k").Waiters; got != 0 {
			f.Errorf("%d waiters in another process, want 0", got)
		}
		time.Sleep(3 * time.Second)
		if got := mustInspect(f, b, "k").Waiters; got != 0 {
			f.Errorf("%d waiters after their deadline, want 0", got)
		}
	})
}

func TestInspectWithNodesMissing(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		a, b := f.User(redlock.Config{Identity: "web-3:4711"}), f.User(redlock.Config{})
		f.MustLock(a, "k")
		b.Cut(0)
		f.Nodes[1].Faults().Down(true)
		began := time.Now()
		s := mustInspect(f, b, "k")
		f.WantTook(began, 0, redlock.DefaultMinorityWait)
		if s.Holder != "web-3:4711" || s.Votes != 3 || s.PerNode[0].Err == nil ||
			s.PerNode[1].Err == nil || s.PerNode[2].Err != nil {
			f.Errorf("two of five missing: got %+v", s)
		}
		f.Nodes[2].Faults().Down(true)
		began = time.Now()
		s, err := b.Inspect(f.Context(), "k")
		f.WantTook(began, 0, fixture.DefaultTimeout) // the silent node could complete a majority
		f.WantErr(err, redlock.ErrNoQuorum)
		if s.Holder != "" || s.Votes != 2 || len(s.PerNode) != 5 || s.PerNode[4].Holder != "web-3:4711" {
			f.Errorf("three of five missing: got %+v, want what the others say and no holder", s)
		}
		if round := f.RoundError(err); len(round.Errs) != 3 ||
			!strings.Contains(err.Error(), "node0:6379") {
			f.Errorf("got %v, want the three named", err)
		}
		ctx, cancel := context.WithCancel(f.Context())
		cancel()
		_, err = b.Inspect(ctx, "k")
		f.WantErr(err, context.Canceled)
		f.WantErr(b.Close())
		_, err = b.Inspect(f.Context(), "k")
		f.WantErr(err, redlock.ErrClosed)
	})
}

// Regression test: Inspect discarded the answers it had when the caller's context ended.
func TestInspectReturnsPartialResultWhenContextEnds(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		a, b := f.User(redlock.Config{Identity: "web-3:4711"}), f.User(redlock.Config{})
		f.MustLock(a, "k")
		f.WarmUp(b)
		fixture.DelayReplies(100*time.Millisecond, f.Nodes[:2]...)
		s, err := b.Inspect(f.WithTimeout(50*time.Millisecond), "k")
		if err != nil || s.Holder != "web-3:4711" || s.Votes != 3 || len(s.PerNode) != 5 {
			f.Fatalf("three of five have answered: got %+v, %v, want the holder", s, err)
		}
		f.WantErr(s.PerNode[0].Err, context.DeadlineExceeded)
		fixture.DelayReplies(100*time.Millisecond, f.Nodes[:3]...)
		s, err = b.Inspect(f.WithTimeout(50*time.Millisecond), "k")
		f.WantErr(err, redlock.ErrNoQuorum, context.DeadlineExceeded)
		if s.Holder != "" || s.Votes != 2 || f.RoundError(err).Votes != 2 {
			f.Errorf("two of five have answered: got %+v, want what they say", s)
		}
		synctest.Wait()
	})
}

func TestNodesReportsEachNodesState(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		fixture.DelayReplies(10*time.Millisecond, f.Nodes[0])
		f.Nodes[1].Faults().Down(true)
		f.Nodes[2].RestartEmpty()
		f.Nodes[3].StepClock(-300 * time.Millisecond)
		f.Nodes[4].SetServerConfig(fakenode.ServerConfig{Evicts: "allkeys-lru"})
		began := time.Now()
		all := u.Nodes(f.Context())
		f.WantTook(began, 0, redlock.DefaultMinorityWait)
		for i, n := range all {
			if n.Node != f.Nodes[i].Name() || n.Reachable != (i != 1) || n.GuardOff ||
				(n.Err == nil) != (i != 1 && i != 2) {
				f.Errorf("node %d: got %+v", i, n)
			}
		}
		if got := all[0].Latency; got != 10*time.Millisecond {
			f.Errorf("latency %v, want 10ms", got)
		}
		if text := fmt.Sprint(all[1].Err); !strings.Contains(text, "node1:6379") {
			f.Errorf("a node that is down: %s", text)
		}
		// This is the first contact since its data loss, so its quarantine starts now.
		if text := fmt.Sprint(all[2].Err); !strings.Contains(text, "another 10s") ||
			all[2].VotesFrom.Before(f.Nodes[2].Now().Add(9*time.Second)) {
			f.Errorf("a quarantined node: %+v", all[2])
		}
		if got := all[3].ClockOffset; got > -290*time.Millisecond || got < -310*time.Millisecond {
			f.Errorf("clock offset %v, want -300ms", got)
		}
		if n := all[4]; n.Version != "7.0.15" || len(n.Warnings) != 1 ||
			!strings.Contains(n.Warnings[0], "allkeys-lru") {
			f.Errorf("a node that evicts: %+v", n)
		}
		if got := all[0].MaxTTL; got != redlock.DefaultTTL {
			f.Errorf("MaxTTL %v, want that of its only user, %v", got, redlock.DefaultTTL)
		}
		time.Sleep(9 * time.Second)
		if n := u.Nodes(f.Context())[2]; n.Err == nil {
			f.Errorf("after 9 s: %+v, want it quarantined", n)
		}
		time.Sleep(2 * time.Second)
		if n := u.Nodes(f.Context())[2]; n.Err != nil {
			f.Errorf("after 11 s: %+v, want its vote", n)
		}
	})
}

// Regression test: Admit reported success for nodes that had not answered, if an earlier Admit had
// admitted them.
func TestNodesThatDoNotAnswerAreNotAdmitted(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		f.WantErr(u.Admit(f.Context()))
		u.Cut(0, 2)
		err := u.Admit(f.Context())
		var node *redlock.NodeError
		if text := fmt.Sprint(err); !errors.As(err, &node) || strings.Contains(text, "node1:") ||
			!strings.Contains(text, "node0:") || !strings.Contains(text, "node2:") {
			f.Errorf("got %v, want an error of node0 and one of node2", err)
		}
	})
}

// Regression test: after a node lost its data, Nodes showed the node's old state until one of the
// client's own locks had reached the node.
func TestNodesReportsDataLossImmediately(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		f.WarmUp(u)
		f.Nodes[0].Flush()
		f.Nodes[1].RestartEmpty()
		for i, n := range u.Nodes(f.Context()) {
			if waits := strings.Contains(fmt.Sprint(n.Err),
				"another 10s: new, restarted or flushed"); waits != (i < 2) {
				f.Errorf("node %d: %+v, want quarantined: %v", i, n, i < 2)
			}
		}
	})
}

// Regression test: nodes were reported as too slow when the caller's own context had ended.
func TestCallersContextErrorIsNotBlamedOnNodes(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		f.WarmUp(u)
		fixture.DelayReplies(100*time.Millisecond, f.Nodes...)
		cancelled, cancel := context.WithCancel(f.Context())
		cancel()
		for want, ctx := range map[error]context.Context{
			context.Canceled: cancelled, context.DeadlineExceeded: f.WithTimeout(50 * time.Millisecond),
		} {
			for _, n := range u.Nodes(ctx) {
				f.WantErr(n.Err, want)
			}
		}
		f.WantErr(u.Admit(f.WithTimeout(50*time.Millisecond)), context.DeadlineExceeded)
		synctest.Wait()
	})
}

func TestNodesShowNoPassword(t *testing.T) {
	t.Parallel()
	c, err := redlock.New(redlock.Config{
		Addrs: []string{"redis://user:secret@127.0.0.1:1", "rediss://:secret@127.0.0.1:2/1",
			"unix://u:secret@" + hermetic.SocketPath(t)},
		Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_, inspectErr := c.Inspect(t.Context(), "k")
	_, lockErr := c.TryLock(t.Context(), "k")
	text := fmt.Sprintf("%+v %v %v %v", c.Nodes(t.Context()), inspectErr, lockErr,
		c.Admit(t.Context()))
	if strings.Contains(text, "secret") {
		t.Errorf("the password is shown in %s", text)
	}
	if !strings.Contains(text, "redis://127.0.0.1:1") {
		t.Errorf("the address is not shown in %s", text)
	}
}

// Regression test: Admit accepted only the names that errors show. It rejected the configured
// addresses, and printed them with their passwords.
func TestAdmitKnowsNodesByTheirAddresses(t *testing.T) {
	t.Parallel()
	addr := "redis://user:secret@127.0.0.1:1"
	c, err := fixture.NewClient(t, redlock.Config{Addrs: []string{addr}})
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{addr, "redis://127.0.0.1:1", "127.0.0.1:1"} {
		if err := c.Admit(t.Context(), name); err == nil || errors.Is(err, redlock.ErrInvalid) {
			t.Errorf("%s: got %v, want a connection error", name, err)
		}
	}
	err = c.Admit(t.Context(), "redis://user:secret@127.0.0.1:2")
	if fixture.WantErr(t, err, redlock.ErrInvalid); strings.Contains(fmt.Sprint(err), "secret") {
		t.Errorf("the password is shown in %v", err)
	}
}

// Regression test: logging a Client or a Lock printed all fields, including passwords and the owner
// token, and raced with renewals.
func TestLoggingAClientOrALock(t *testing.T) {
	t.Parallel()
	c, err := fixture.NewClient(t, redlock.Config{Identity: "web-3:4711",
		Addrs: []string{"redis://user:secret@127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"}})
	if err != nil {
		t.Fatal(err)
	}
	want := "redlock client web-3:4711 of redis://127.0.0.1:1, 127.0.0.1:2, 127.0.0.1:3"
	if got := fmt.Sprintf("%+v", c); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		l := f.MustLock(f.User(redlock.Config{TTL: 30 * time.Millisecond}), "k")
		want := fmt.Sprintf(`lock "k" with token %d`, l.Token())
		for range 100 {
			if got := fmt.Sprintf("%+v", l); got != want {
				f.Fatalf("got %q, want %q", got, want)
			}
			time.Sleep(time.Millisecond)
		}
	})
	if got := fmt.Sprint((*redlock.Lock)(nil), new(redlock.Lock), (*redlock.Client)(nil)); got !=
		`lock "" with token 0 lock "" with token 0 redlock client not created by New` {
		t.Errorf("got %q for nil and zero values", got)
	}
}

func TestInspectDoesNotCallALockFreeAcrossABrokenLink(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		holder, reader := f.User(redlock.Config{}), f.User(redlock.Config{})
		holder.Cut(0)
		reader.Cut(2)
		f.MustLock(holder, "held")
		_, err := reader.Inspect(f.Context(), "held")
		f.WantErr(err, redlock.ErrNoQuorum)
		if want := "the holder is unknown"; !strings.Contains(fmt.Sprint(err), want) {
			f.Errorf("got %v, want %q", err, want)
		}
		_, err = reader.Inspect(f.Context(), "free")
		f.WantErr(err)
	})
}
