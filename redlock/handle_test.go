package redlock_test

import (
	"context"
	"encoding/base64"
	"fmt"
	"hash/crc32"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/testing/embedded"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/redlock"
)

// contendFor keeps trying to take the lock until stop is called. stop returns the number of wins.
func contendFor(f *fixture.Fake, u *fixture.User, name string) (stop func() int) {
	ctx, cancel := context.WithCancel(f.Context())
	wins := 0
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			if l, err := u.TryLock(ctx, name); err == nil {
				wins++
				l.Unlock(ctx)
			}
			time.Sleep(3 * time.Millisecond)
		}
	}()
	return func() int { cancel(); <-done; return wins }
}

// A lock is resumed with a shorter TTL, and then its holder crashes. Other clients wait only for
// the shorter TTL.
func TestResumeWithShorterTTLExpiresSooner(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		long := redlock.Config{MaxTTL: 30 * time.Second}
		a, b, c := f.User(long), f.User(long), f.User(long)
		handle := f.Detach(f.MustLock(a, "k", redlock.WithTTL(30*time.Second)))
		l, err := b.Resume(f.Context(), handle, redlock.WithTTL(2*time.Second))
		f.WantErr(err)
		time.Sleep(5 * time.Second)
		f.WantHeld(l) // it is renewed
		b.Cut(0, 1, 2, 3, 4)
		f.WantErr(f.TryLock(c, "k"), redlock.ErrHeld)
		time.Sleep(2 * time.Second)
		f.WantErr(f.TryLock(c, "k"))
	})
}

// A node that is unreachable when a lock is resumed with a shorter TTL keeps its key for the old
// TTL. The release must be retried on that node for as long.
func TestResumeWithShorterTTLRetriesReleaseForOldTTL(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		long := redlock.Config{MaxTTL: 30 * time.Second}
		a, b := f.User(long), f.User(long)
		handle := f.Detach(f.MustLock(a, "k", redlock.WithTTL(30*time.Second)))
		f.Nodes[4].Faults().Partition(true)
		for range 2 { // the old TTL survives a second handover
			l, err := b.Resume(f.Context(), handle, redlock.WithTTL(time.Second))
			f.WantErr(err)
			handle = f.Detach(l)
		}
		l, err := b.Resume(f.Context(), handle, redlock.WithTTL(time.Second))
		f.WantErr(err)
		f.WantErr(l.Unlock(f.Context()))
		time.Sleep(10 * time.Second) // longer than the new TTL, shorter than the old
		if text, ok := f.Nodes[4].Get("k"); !ok {
			t.Fatalf("the key on the partitioned node is %q, want it to exist", text)
		}
		f.Nodes[4].Faults().Partition(false)
		time.Sleep(5 * time.Second)
		f.WantKeys("k", 0)
	})
}

func TestHandoverLeavesNoGap(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		fixture.DelayReplies(2*time.Millisecond, f.Nodes...)
		a, b, other := f.User(redlock.Config{}), f.User(redlock.Config{}), f.User(redlock.Config{})
		la := f.MustLock(a, "k")
		stop := contendFor(f, other, "k")
		time.Sleep(time.Second)
		handle := f.Detach(la)
		if err := context.Cause(la.Context()); err == nil || la.Remaining() > 0 {
			f.Errorf("the detached lock has %v remaining and cause %v, want no time and a cause",
				la.Remaining(), err)
		}
		time.Sleep(5 * time.Second) // a graceful restart
		lb, err := b.Resume(f.Context(), handle)
		f.WantErr(err)
		if lb.Token() != la.Token() || lb.Name() != "k" {
			f.Errorf("resumed as %q with token %d, want k, %d", lb.Name(), lb.Token(), la.Token())
		}
		time.Sleep(long.Size(time.Minute, 6*time.Second)) // it is renewed
		f.WantHeld(lb)
		if wins := stop(); wins > 0 {
			f.Errorf("another client won %d times during the handover", wins)
		}
		f.WantErr(lb.Unlock(f.Context()))
		f.WantErr(f.TryLock(other, "k"))
	})
}

func TestADetachedLockTouchesNothing(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		a, b := f.User(redlock.Config{}), f.User(redlock.Config{})
		la := f.MustLock(a, "k")
		handle := f.Detach(la)
		dead := func() {
			f.Helper()
			before := fmt.Sprint(f.KeysOf("k"))
			f.WantErr(la.Unlock(f.Context()), redlock.ErrNotHeld)
			f.WantErr(la.Extend(f.Context()), redlock.ErrNotHeld)
			_, err := la.Detach()
			f.WantErr(err, redlock.ErrNotHeld)
			select {
			case <-la.Lost():
				f.Error("Lost is closed: it was handed over, not lost")
			default:
			}
			synctest.Wait()
			if after := fmt.Sprint(f.KeysOf("k")); after != before {
				f.Errorf("keys %s, want %s as before", after, before)
			}
		}
		dead()
		lb, err := b.Resume(f.Context(), handle)
		f.WantErr(err)
		synctest.Wait()
		dead()
		f.WantErr(a.Close()) // holds nothing, so releases nothing
		synctest.Wait()
		f.WantKeys("k", 3)
		time.Sleep(time.Minute)
		f.WantHeld(lb)
	})
}

// Replies to a renewal that arrive after Detach change nothing.
func TestRenewalInFlightAtDetach(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		a, b := f.User(redlock.Config{}), f.User(redlock.Config{})
		la := f.MustLock(a, "k", redlock.WithoutRenewal())
		f.Nodes[0].Delete("k")
		fixture.DelayReplies(100*time.Millisecond, f.Nodes...)
		result := make(chan error)
		go func() { result <- la.Extend(f.Context()) }()
		time.Sleep(50 * time.Millisecond)
		handle := f.Detach(la)
		f.WantErr(<-result, redlock.ErrNotHeld)
		lb, err := b.Resume(f.Context(), handle)
		f.WantErr(err)
		time.Sleep(time.Minute)
		f.WantHeld(lb)
		if token, _ := f.Nodes[0].Get("k"); token == "" {
			f.Error("the resuming client did not repair the missing key")
		}
		f.WantErr(lb.Unlock(f.Context()))
		synctest.Wait()
		f.WantKeys("k", 0)
	})
}

// If several processes resume the same handle at once, at most one holds the lock at any time, even
// if messages are lost.
func TestConcurrentResume(t *testing.T) {
	t.Parallel()
	for seed := range uint64(60) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 3+int(seed%3), func(f *fixture.Fake) {
				la := f.MustLock(f.User(redlock.Config{}), "k")
				handle := f.Detach(la)
				for i, n := range f.Nodes {
					n.Faults().DelayRequests(fakenode.Jitter(seed*10+uint64(i), 0, 20*time.Millisecond))
					n.Faults().DelayReplies(fakenode.Jitter(seed*10+5+uint64(i), 0, 20*time.Millisecond))
					if seed%2 == 0 && i == int(seed/2)%len(f.Nodes) {
						n.Faults().LoseReplies(fakenode.Next(2))
					}
				}
				locks := make([]*redlock.Lock, 3)
				var all sync.WaitGroup
				for i := range locks {
					u := f.User(redlock.Config{})
					all.Go(func() {
						for range 3 { // as a supervisor would
							if l, err := u.Resume(f.Context(), handle); err == nil {
								locks[i] = l
								return
							}
						}
					})
				}
				all.Wait()
				for range 30 {
					holders := 0
					for _, l := range locks {
						if l.Remaining() > 0 {
							holders++
							if l.Token() != la.Token() {
								f.Errorf("token %d, want %d", l.Token(), la.Token())
							}
						}
					}
					if holders > 1 {
						f.Fatalf("%d clients hold the lock of one handle", holders)
					}
					time.Sleep(time.Second)
				}
			})
		})
	}
}

func TestHandlesThatCannotBeResumed(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		a, other := f.User(redlock.Config{}), f.User(redlock.Config{Prefix: "x:"})
		handle := f.Detach(f.MustLock(a, "k"))
		before := fmt.Sprint(f.KeysOf("k"))
		payload := func(text string) string {
			return fmt.Sprintf("qlh1.%s.%08x", base64.RawURLEncoding.EncodeToString([]byte(text)),
				crc32.ChecksumIEEE([]byte(text)))
		}
		for name, text := range map[string]string{
			"empty": "", "garbage": strings.Repeat("\xff", 1<<20),
			"a long one":       "qlh1." + strings.Repeat("A", 1<<20) + ".00000000",
			"a future version": "qlh2." + handle[5:],
			"twice":            handle + handle,
			"with a space":     handle + " ",
			"no JSON":          payload("\x00"),
			"empty inside":     payload("{}"),
			"a name of 1M":     payload(`{"n":"` + strings.Repeat("QUFB", 1<<18) + `","o":"x"}`),
			"a reserved name":  payload(`{"n":"cWw6bm9kZQ","o":"x"}`),
			"a wrong type":     payload(`{"n":"aw==","o":1}`),
		} {
			_, err := a.Resume(f.Context(), text)
			f.WantErr(err, redlock.ErrInvalid)
			if len(fmt.Sprint(err)) > 500 {
				f.Errorf("%s: an error of %d bytes", name, len(err.Error()))
			}
		}
		_, err := other.Resume(f.Context(), handle)
		f.WantErr(err, redlock.ErrInvalid)
		if text := fmt.Sprint(err); !strings.Contains(text, `Prefix ""`) ||
			!strings.Contains(text, `"x:"`) {
			f.Errorf("another prefix: %v, want both named", err)
		}
		_, err = a.Resume(f.Context(), handle, redlock.WithTTL(time.Hour))
		f.WantErr(err, redlock.ErrInvalid)
		if after := fmt.Sprint(f.KeysOf("k")); after != before {
			f.Errorf("keys %s, want %s as before", after, before)
		}
		l, err := a.Resume(f.Context(), handle)
		f.WantErr(err)
		f.WantErr(l.Unlock(f.Context()))
		_, err = a.Resume(f.Context(), handle)
		f.WantErr(err, redlock.ErrLost)
		a.Close()
		_, err = a.Resume(f.Context(), handle)
		f.WantErr(err, redlock.ErrClosed)
	})
}

// A failed Resume restores the owner tokens that it has replaced.
func TestResumeWithoutAQuorumCanBeRepeated(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(f *fixture.Fake, b *fixture.User) (end func()){
		"nodes cut off": func(_ *fixture.Fake, b *fixture.User) func() {
			b.Cut(0, 1, 2)
			return func() { b.Heal(0, 1, 2) }
		},
		"replies lost": func(f *fixture.Fake, _ *fixture.User) func() {
			for _, n := range f.Nodes[:3] {
				n.Faults().LoseReplies(fakenode.Next(1))
			}
			return func() {}
		},
		"nodes down": func(f *fixture.Fake, _ *fixture.User) func() {
			for _, n := range f.Nodes[:3] {
				n.Faults().Down(true)
			}
			return func() {
				for _, n := range f.Nodes[:3] {
					n.Faults().Down(false)
				}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 5, func(f *fixture.Fake) {
				a, b := f.User(redlock.Config{}), f.User(redlock.Config{})
				f.WarmUp(b)
				la := f.MustLock(a, "k")
				handle := f.Detach(la)
				end := fault(f, b)
				_, err := b.Resume(f.Context(), handle)
				f.WantErr(err, redlock.ErrNoQuorum)
				end()
				time.Sleep(2 * time.Second) // until the failed nodes are retried
				l, err := b.Resume(f.Context(), handle)
				f.WantErr(err)
				if l.Token() != la.Token() {
					f.Errorf("token %d, want %d", l.Token(), la.Token())
				}
				time.Sleep(time.Minute)
				f.WantHeld(l)
				f.WantKeys("k", 5)
			})
		})
	}
}

func TestResumeWithANodeDown(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		a, b := f.User(redlock.Config{}), f.User(redlock.Config{})
		handle := f.Detach(f.MustLock(a, "k"))
		f.Nodes[1].Faults().Down(true)
		l, err := b.Resume(f.Context(), handle)
		f.WantErr(err)
		time.Sleep(time.Second)
		f.Nodes[1].Faults().Down(false) // has the old key until it expires
		time.Sleep(time.Minute)
		f.WantHeld(l)
		f.WantKeys("k", 3)
		f.WantErr(l.Unlock(f.Context()))
		synctest.Wait()
		f.WantKeys("k", 0)
	})
}

// If a node did not get the new owner token, its key with the old token is deleted.
func TestNothingOfTheDetachedLockStays(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		a, b := f.User(redlock.Config{}), f.User(redlock.Config{})
		handle := f.Detach(f.MustLock(a, "k"))
		f.Nodes[1].Faults().Down(true)
		l, err := b.Resume(f.Context(), handle)
		f.WantErr(err)
		f.WantErr(l.Unlock(f.Context()))
		time.Sleep(time.Second)
		f.WantKeys("k", 1)
		f.Nodes[1].Faults().Down(false)
		time.Sleep(2 * time.Second)
		f.WantKeys("k", 0)
	})
}

// The resuming client may have a larger MaxTTL than all earlier clients. A node that then loses its
// data must be quarantined for that long.
func TestResumeStoresItsMaxTTL(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		x, y := f.User(redlock.Config{}), f.User(redlock.Config{TTL: time.Minute})
		handle := f.Detach(f.MustLock(x, "k"))
		l, err := y.Resume(f.Context(), handle)
		f.WantErr(err)
		synctest.Wait()
		for _, n := range f.Nodes[:3] {
			n.RestartEmpty()
		}
		for range 18 { // the next renewal is after 20 s
			time.Sleep(time.Second)
			if err := f.TryLock(x, "k"); err == nil && l.Remaining() > 0 {
				f.Fatalf("another client has the lock, and the resumed lock is valid for another"+
					" %v", l.Remaining())
			}
		}
	})
}

// A handle names nodes by their addresses. The resuming client may list them in another order or
// spell them differently, for example with a password or with another name for localhost.
func TestResumeByClientsInAnotherOrder(t *testing.T) {
	t.Parallel()
	addrs := embedded.ForTest(t, 3).Addrs()
	open := func(cfg redlock.Config, order ...int) *redlock.Client {
		cfg.DisableRestartGuard, cfg.TTL, cfg.NodeTimeout = true, time.Minute, 15*time.Second
		for _, i := range order {
			client := redis.NewClient(&redis.Options{Addr: addrs[i]})
			t.Cleanup(func() { client.Close() })
			cfg.Redis = append(cfg.Redis, client)
		}
		c, err := redlock.New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		clear(cfg.Redis) // the caller may reuse the slice
		return c
	}
	a, b := open(redlock.Config{}, 0, 1, 2), open(redlock.Config{}, 2, 0, 1)
	l, err := a.TryLock(t.Context(), "k")
	if err != nil {
		t.Fatal(err)
	}
	var urls []string
	for _, addr := range addrs {
		urls = append(urls, "redis://"+strings.Replace(addr, "127.0.0.1", "localhost", 1)+"/0")
	}
	for _, c := range []*redlock.Client{b, open(redlock.Config{Addrs: addrs}),
		open(redlock.Config{Addrs: urls}), a} {
		handle, err := l.Detach()
		if err != nil {
			t.Fatal(err)
		}
		if l, err = c.Resume(t.Context(), handle); err != nil {
			t.Fatal(err)
		}
	}
	if err := l.Unlock(t.Context()); err != nil {
		t.Error(err)
	}
}

// A key on a node that may not vote does not count for Resume either.
func TestKeyWithoutAVoteDoesNotCount(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		f.AdmitAll()
		a, b := f.Process(redlock.Config{}), f.Process(redlock.Config{})
		l := f.MustLock(&a.User, "k", redlock.WithoutRenewal())
		synctest.Wait()
		n := f.Nodes[2]
		n.Delete("k")
		n.Refuse("BUSY a slow script", "release")
		n.OnExec(func(script string, _ []string) {
			if script == "acquire" {
				n.OnExec(nil)
				n.StepClock(time.Hour)
			}
		})
		f.WantErr(l.Extend(f.Context()))
		synctest.Wait()
		if _, there := n.Get("k"); !there {
			t.Fatal("want the key of the void repair")
		}
		handle := f.Detach(l)
		b.Cut(0)
		_, err := b.Resume(f.Context(), handle)
		f.WantErr(err, redlock.ErrNoQuorum) // one vote, and one key that does not count
		b.Heal(0)
		time.Sleep(time.Second)
		resumed, err := b.Resume(f.Context(), handle)
		f.WantErr(err)
		f.WantHeld(resumed)
		if resumed.Token() != l.Token() {
			t.Errorf("token %d, was %d", resumed.Token(), l.Token())
		}
		n.Refuse("")
		f.WantErr(resumed.Unlock(f.Context()))
		time.Sleep(2 * time.Second)
		f.WantKeys("k", 0)
	})
}

// A handle is text, and two processes can read it.
func TestResumeTwice(t *testing.T) {
	t.Parallel()
	t.Run("concurrently: one holder", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 5, func(f *fixture.Fake) {
			f.AdmitAll()
			a := f.Process(redlock.Config{})
			la := f.MustLock(&a.User, "k")
			handle, err := la.Detach()
			if err != nil {
				f.Fatal(err)
			}
			for i, n := range f.Nodes {
				n.Faults().DelayRequests(fakenode.Jitter(uint64(i), 0, 5*time.Millisecond))
			}
			locks := make([]*redlock.Lock, 4)
			var all sync.WaitGroup
			for i := range locks {
				p := f.Process(redlock.Config{})
				all.Go(func() { locks[i], _ = p.Resume(f.Context(), handle) })
			}
			all.Wait()
			holders := 0
			for _, l := range locks {
				if l.Remaining() > 0 {
					holders++
					if l.Token() != la.Token() {
						f.Errorf("fencing token %d, want %d", l.Token(), la.Token())
					}
				}
			}
			if holders > 1 {
				f.Errorf("%d clients hold the lock of one handle, want at most one", holders)
			}
		})
	})
	t.Run("in sequence: the second fails", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 5, func(f *fixture.Fake) {
			f.AdmitAll()
			a, b, c := f.Process(redlock.Config{}), f.Process(redlock.Config{}),
				f.Process(redlock.Config{})
			handle, err := f.MustLock(&a.User, "k").Detach()
			if err != nil {
				f.Fatal(err)
			}
			lb, err := b.Resume(f.Context(), handle)
			f.WantErr(err)
			_, err = c.Resume(f.Context(), handle)
			f.WantErr(err, redlock.ErrLost, redlock.ErrHeld)
			time.Sleep(time.Minute)
			f.WantHeld(lb)
			_, err = a.Resume(f.Context(), handle)
			f.WantErr(err, redlock.ErrLost, redlock.ErrHeld)
			f.WantErr(lb.Unlock(f.Context()))
			_, err = c.Resume(f.Context(), handle)
			f.WantErr(err, redlock.ErrLost)
		})
	})
	t.Run("damaged handles", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 3, func(f *fixture.Fake) {
			f.AdmitAll()
			a := f.Process(redlock.Config{})
			handle, err := f.MustLock(&a.User, "k").Detach()
			if err != nil {
				f.Fatal(err)
			}
			for cut := range len(handle) {
				_, err := a.Resume(f.Context(), handle[:cut])
				f.WantErr(err, redlock.ErrInvalid)
			}
			for i := range len(handle) {
				altered := handle[:i] + string(handle[i]^1) + handle[i+1:]
				_, err := a.Resume(f.Context(), altered)
				f.WantErr(err, redlock.ErrInvalid)
			}
			_, err = a.Resume(f.Context(), handle)
			f.WantErr(err)
		})
	})
	t.Run("a handle whose lock has ended", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 3, func(f *fixture.Fake) {
			f.AdmitAll()
			a := f.Process(redlock.Config{})
			handle, err := f.MustLock(&a.User, "k").Detach()
			if err != nil {
				f.Fatal(err)
			}
			time.Sleep(11 * time.Second)
			_, err = a.Resume(f.Context(), handle)
			f.WantErr(err, redlock.ErrLost)
		})
	})
}
