//go:build unix

package redlock_test

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

// frozenAddrs is the environment variable that makes TestFrozenHolder the process to be frozen.
const frozenAddrs = "QUORUMLOCK_TEST_FROZEN_ADDRS"

// An observation is what the frozen process saw of its lock.
type observation struct {
	Token     uint64
	Remaining time.Duration
	Err       string // of its context
	Lost      bool   // its cause matches ErrLost
	Derived   bool   // a derived context is done, too
	Extend    bool   // Extend: ErrLost
	Unlock    bool   // Unlock: ErrNotHeld
	After     time.Duration
}

// samcook/RedLock.net #48: a holder's process was paused for longer than the TTL. Another process
// took the lock and perhaps released it, and then the old holder continued. This test stops the
// holder with SIGSTOP. When the holder resumes, its first check must show the loss, and it must not
// touch the other client's keys.
func TestRealFrozenHolder(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 3)
	other := f.admitted(redlock.Config{TTL: realTTL})
	cmd := exec.Command(os.Args[0], "-test.run=^TestFrozenHolder$", "-test.v")
	cmd.Env = append(os.Environ(), frozenAddrs+"="+strings.Join(f.servers.Addrs(), ","))
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	f.must(err, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	lines := bufio.NewScanner(out)
	next := func() (l observation) {
		t.Helper()
		for lines.Scan() {
			if text, ok := strings.CutPrefix(lines.Text(), "observed "); ok {
				f.must(json.Unmarshal([]byte(text), &l))
				return l
			}
			t.Log("the holder:", lines.Text())
		}
		t.Fatal("the holder has ended")
		return l
	}

	before := next()
	if before.Remaining <= 0 || before.Err != "" {
		t.Fatalf("before it is frozen: %+v", before)
	}
	f.must(cmd.Process.Signal(syscall.SIGSTOP))
	frozen := time.Now()
	l := f.lockWithin(4*realTTL, other, "k")
	// On nodes where the old keys had not expired yet, an extend repairs the new keys.
	waitUntil(t, "the other client has all nodes", func() bool {
		f.must(retryLate(func() error { return l.Extend(f.Context()) }))
		return len(slices.Compact(f.keys("k"))) == 1
	})
	keys := f.keys("k")
	time.Sleep(time.Until(frozen.Add(realTTL + realTTL/3)))
	f.must(cmd.Process.Signal(syscall.SIGCONT))

	first := next()
	t.Logf("frozen for %v; first observation: %+v", first.After.Round(time.Millisecond), first)
	if first.Remaining > 0 || first.Err == "" || !first.Lost || !first.Derived {
		t.Errorf("the first observation does not show the loss: %+v", first)
	}
	if !first.Extend || !first.Unlock {
		t.Errorf("Extend gives ErrLost: %v, Unlock ErrNotHeld: %v; want both", first.Extend, first.Unlock)
	}
	if l.Token() <= before.Token {
		t.Errorf("the other client's token is %d, the frozen holder's %d", l.Token(), before.Token)
	}
	f.wantHeld(l)
	time.Sleep(realTTL / 3) // for whatever the process still sends
	f.wantHeld(l)
	if after := f.keys("k"); !slices.Equal(after, keys) {
		t.Errorf("the other client's keys were %q, now %q", keys, after)
	}
	f.mustUnlock(l)
	f.awaitNoKeys("k")
}

// TestFrozenHolder is not a test, but the process that TestRealFrozenHolder freezes.
func TestFrozenHolder(t *testing.T) {
	addrs := os.Getenv(frozenAddrs)
	if addrs == "" {
		return // not started by TestRealFrozenHolder
	}
	c, err := redlock.New(redlock.Config{Addrs: strings.Split(addrs, ","), TTL: realTTL,
		NodeTimeout: realTTL / 4})
	if err != nil {
		t.Fatal(err)
	}
	l := (&realFixture{T: t}).mustLock(c, "k")
	ctx := l.Context()
	derived, cancel := context.WithCancel(ctx)
	defer cancel()
	say := func(l observation) {
		text, _ := json.Marshal(l)
		fmt.Printf("\nobserved %s\n", text)
	}
	last := time.Now() // before the parent can freeze this process
	say(observation{Token: l.Token(), Remaining: l.Remaining()})
	for {
		time.Sleep(time.Millisecond)
		now := time.Now()
		after := now.Sub(last)
		last = now // leaves no gap in which a freeze is missed
		seen := observation{Token: l.Token(), Remaining: l.Remaining(), After: after}
		if after < realTTL {
			continue
		}
		if err := ctx.Err(); err != nil {
			seen.Err = err.Error()
		}
		seen.Lost = errors.Is(context.Cause(ctx), redlock.ErrLost)
		seen.Derived = derived.Err() != nil
		seen.Extend = errors.Is(l.Extend(t.Context()), redlock.ErrLost)
		seen.Unlock = errors.Is(l.Unlock(t.Context()), redlock.ErrNotHeld)
		say(seen)
		time.Sleep(time.Minute) // background work continues until the parent kills it
		return
	}
}
