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
	"github.com/quorumlock/quorumlock/redlock"
)

// detach calls Detach, which must succeed.
func (r *fixture) detach(l *redlock.Lock) string {
	r.Helper()
	handle, err := l.Detach()
	if err != nil {
		r.Fatalf("Detach: %v", err)
	}
	return handle
}

// contents returns the value of a key on each node.
func (r *fixture) contents(name string) string {
	var all []string
	for _, n := range r.nodes {
		text, _ := n.Get(name)
		all = append(all, text)
	}
	return fmt.Sprint(all)
}

// contend keeps trying to take the lock until stop is called. stop returns the number of wins.
func (r *fixture) contend(u *user, name string) (stop func() int) {
	ctx, cancel := context.WithCancel(r.Context())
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
	inBubble(t, 5, func(r *fixture) {
		long := redlock.Config{MaxTTL: 30 * time.Second}
		a, b, c := r.user(long), r.user(long), r.user(long)
		handle := r.detach(r.mustLock(a, "k", redlock.WithTTL(30*time.Second)))
		l, err := b.Resume(r.Context(), handle, redlock.WithTTL(2*time.Second))
		r.wantErr(err)
		time.Sleep(5 * time.Second)
		r.wantHeld(l) // it is renewed
		b.cut(true, 0, 1, 2, 3, 4)
		r.wantErr(r.tryLock(c, "k"), redlock.ErrHeld)
		time.Sleep(2 * time.Second)
		r.wantErr(r.tryLock(c, "k"))
	})
}

// A node that is unreachable when a lock is resumed with a shorter TTL keeps its key for the old
// TTL. The release must be retried on that node for as long.
func TestResumeWithShorterTTLRetriesReleaseForOldTTL(t *testing.T) {
	t.Parallel()
	inBubble(t, 5, func(r *fixture) {
		long := redlock.Config{MaxTTL: 30 * time.Second}
		a, b := r.user(long), r.user(long)
		handle := r.detach(r.mustLock(a, "k", redlock.WithTTL(30*time.Second)))
		r.nodes[4].Faults().Partition(true)
		for range 2 { // the old TTL survives a second handover
			l, err := b.Resume(r.Context(), handle, redlock.WithTTL(time.Second))
			r.wantErr(err)
			handle = r.detach(l)
		}
		l, err := b.Resume(r.Context(), handle, redlock.WithTTL(time.Second))
		r.wantErr(err)
		r.wantErr(l.Unlock(r.Context()))
		time.Sleep(10 * time.Second) // longer than the new TTL, shorter than the old
		if text, ok := r.nodes[4].Get("k"); !ok {
			t.Fatalf("the key on the partitioned node is %q, want it to exist", text)
		}
		r.nodes[4].Faults().Partition(false)
		time.Sleep(5 * time.Second)
		r.wantKeys("k", 0)
	})
}

func TestHandoverLeavesNoGap(t *testing.T) {
	t.Parallel()
	inBubble(t, 5, func(r *fixture) {
		delayReplies(2*time.Millisecond, r.nodes...)
		a, b, rival := r.user(redlock.Config{}), r.user(redlock.Config{}), r.user(redlock.Config{})
		la := r.mustLock(a, "k")
		stop := r.contend(rival, "k")
		time.Sleep(time.Second)
		handle := r.detach(la)
		if err := context.Cause(la.Context()); err == nil || la.Remaining() > 0 {
			r.Errorf("the detached lock has %v remaining and cause %v, want no time and a cause", la.Remaining(), err)
		}
		time.Sleep(5 * time.Second) // a graceful restart
		lb, err := b.Resume(r.Context(), handle)
		r.wantErr(err)
		if lb.Token() != la.Token() || lb.Name() != "k" {
			r.Errorf("resumed as %q with token %d, want k, %d", lb.Name(), lb.Token(), la.Token())
		}
		time.Sleep(time.Minute) // it is renewed
		r.wantHeld(lb)
		if wins := stop(); wins > 0 {
			r.Errorf("another client won %d times during the handover", wins)
		}
		r.wantErr(lb.Unlock(r.Context()))
		r.wantErr(r.tryLock(rival, "k"))
	})
}

func TestADetachedLockTouchesNothing(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(r *fixture) {
		a, b := r.user(redlock.Config{}), r.user(redlock.Config{})
		la := r.mustLock(a, "k")
		handle := r.detach(la)
		dead := func() {
			r.Helper()
			before := r.contents("k")
			r.wantErr(la.Unlock(r.Context()), redlock.ErrNotHeld)
			r.wantErr(la.Extend(r.Context()), redlock.ErrNotHeld)
			_, err := la.Detach()
			r.wantErr(err, redlock.ErrNotHeld)
			select {
			case <-la.Lost():
				r.Error("Lost is closed: it was handed over, not lost")
			default:
			}
			synctest.Wait()
			if after := r.contents("k"); after != before {
				r.Errorf("keys %s, want %s as before", after, before)
			}
		}
		dead()
		lb, err := b.Resume(r.Context(), handle)
		r.wantErr(err)
		synctest.Wait()
		dead()
		r.wantErr(a.Close()) // holds nothing, so releases nothing
		synctest.Wait()
		r.wantKeys("k", 3)
		time.Sleep(time.Minute)
		r.wantHeld(lb)
	})
}

// Replies to a renewal that arrive after Detach change nothing.
func TestRenewalInFlightAtDetach(t *testing.T) {
	t.Parallel()
	inBubble(t, 5, func(r *fixture) {
		a, b := r.user(redlock.Config{}), r.user(redlock.Config{})
		la := r.mustLock(a, "k", redlock.WithoutRenewal())
		r.nodes[0].Delete("k")
		delayReplies(100*time.Millisecond, r.nodes...)
		result := make(chan error)
		go func() { result <- la.Extend(r.Context()) }()
		time.Sleep(50 * time.Millisecond)
		handle := r.detach(la)
		r.wantErr(<-result, redlock.ErrNotHeld)
		lb, err := b.Resume(r.Context(), handle)
		r.wantErr(err)
		time.Sleep(time.Minute)
		r.wantHeld(lb)
		if token, _ := r.nodes[0].Get("k"); token == "" {
			r.Error("the resuming client did not repair the missing key")
		}
		r.wantErr(lb.Unlock(r.Context()))
		synctest.Wait()
		r.wantKeys("k", 0)
	})
}

// If several processes resume the same handle at once, at most one holds the lock at any time, even
// if messages are lost.
func TestConcurrentResume(t *testing.T) {
	t.Parallel()
	for seed := range uint64(60) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			inBubble(t, 3+int(seed%3), func(r *fixture) {
				la := r.mustLock(r.user(redlock.Config{}), "k")
				handle := r.detach(la)
				for i, n := range r.nodes {
					n.Faults().DelayRequests(fakenode.Jitter(seed*10+uint64(i), 0, 20*time.Millisecond))
					n.Faults().DelayReplies(fakenode.Jitter(seed*10+5+uint64(i), 0, 20*time.Millisecond))
					if seed%2 == 0 && i == int(seed/2)%len(r.nodes) {
						n.Faults().LoseReplies(fakenode.Next(2))
					}
				}
				locks := make([]*redlock.Lock, 3)
				var all sync.WaitGroup
				for i := range locks {
					u := r.user(redlock.Config{})
					all.Go(func() {
						for range 3 { // as a supervisor would
							if l, err := u.Resume(r.Context(), handle); err == nil {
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
								r.Errorf("token %d, want %d", l.Token(), la.Token())
							}
						}
					}
					if holders > 1 {
						r.Fatalf("%d clients hold the lock of one handle", holders)
					}
					time.Sleep(time.Second)
				}
			})
		})
	}
}

func TestHandlesThatCannotBeResumed(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(r *fixture) {
		a, other := r.user(redlock.Config{}), r.user(redlock.Config{Prefix: "x:"})
		handle := r.detach(r.mustLock(a, "k"))
		before := r.contents("k")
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
			_, err := a.Resume(r.Context(), text)
			r.wantErr(err, redlock.ErrInvalid)
			if len(fmt.Sprint(err)) > 500 {
				r.Errorf("%s: an error of %d bytes", name, len(err.Error()))
			}
		}
		_, err := other.Resume(r.Context(), handle)
		r.wantErr(err, redlock.ErrInvalid)
		if text := fmt.Sprint(err); !strings.Contains(text, `Prefix ""`) || !strings.Contains(text, `"x:"`) {
			r.Errorf("another prefix: %v, want both named", err)
		}
		_, err = a.Resume(r.Context(), handle, redlock.WithTTL(time.Hour))
		r.wantErr(err, redlock.ErrInvalid)
		if after := r.contents("k"); after != before {
			r.Errorf("keys %s, want %s as before", after, before)
		}
		l, err := a.Resume(r.Context(), handle)
		r.wantErr(err)
		r.wantErr(l.Unlock(r.Context()))
		_, err = a.Resume(r.Context(), handle)
		r.wantErr(err, redlock.ErrLost)
		a.Close()
		_, err = a.Resume(r.Context(), handle)
		r.wantErr(err, redlock.ErrClosed)
	})
}

// A failed Resume restores the owner tokens that it has replaced.
func TestResumeWithoutAQuorumCanBeRepeated(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(r *fixture, b *user) (end func()){
		"nodes cut off": func(_ *fixture, b *user) func() {
			b.cut(true, 0, 1, 2)
			return func() { b.cut(false, 0, 1, 2) }
		},
		"replies lost": func(r *fixture, _ *user) func() {
			for _, n := range r.nodes[:3] {
				n.Faults().LoseReplies(fakenode.Next(1))
			}
			return func() {}
		},
		"nodes down": func(r *fixture, _ *user) func() {
			for _, n := range r.nodes[:3] {
				n.Faults().Down(true)
			}
			return func() {
				for _, n := range r.nodes[:3] {
					n.Faults().Down(false)
				}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inBubble(t, 5, func(r *fixture) {
				a, b := r.user(redlock.Config{}), r.user(redlock.Config{})
				r.warmUp(b)
				la := r.mustLock(a, "k")
				handle := r.detach(la)
				end := fault(r, b)
				_, err := b.Resume(r.Context(), handle)
				r.wantErr(err, redlock.ErrNoQuorum)
				end()
				time.Sleep(2 * time.Second) // until the failed nodes are retried
				l, err := b.Resume(r.Context(), handle)
				r.wantErr(err)
				if l.Token() != la.Token() {
					r.Errorf("token %d, want %d", l.Token(), la.Token())
				}
				time.Sleep(time.Minute)
				r.wantHeld(l)
				r.wantKeys("k", 5)
			})
		})
	}
}

func TestResumeWithANodeDown(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(r *fixture) {
		a, b := r.user(redlock.Config{}), r.user(redlock.Config{})
		handle := r.detach(r.mustLock(a, "k"))
		r.nodes[1].Faults().Down(true)
		l, err := b.Resume(r.Context(), handle)
		r.wantErr(err)
		time.Sleep(time.Second)
		r.nodes[1].Faults().Down(false) // has the old key until it expires
		time.Sleep(time.Minute)
		r.wantHeld(l)
		r.wantKeys("k", 3)
		r.wantErr(l.Unlock(r.Context()))
		synctest.Wait()
		r.wantKeys("k", 0)
	})
}

// If a node did not get the new owner token, its key with the old token is deleted.
func TestNothingOfTheDetachedLockStays(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(r *fixture) {
		a, b := r.user(redlock.Config{}), r.user(redlock.Config{})
		handle := r.detach(r.mustLock(a, "k"))
		r.nodes[1].Faults().Down(true)
		l, err := b.Resume(r.Context(), handle)
		r.wantErr(err)
		r.wantErr(l.Unlock(r.Context()))
		time.Sleep(time.Second)
		r.wantKeys("k", 1)
		r.nodes[1].Faults().Down(false)
		time.Sleep(2 * time.Second)
		r.wantKeys("k", 0)
	})
}

// The resuming client may have a larger MaxTTL than all earlier clients. A node that then loses its
// data must be quarantined for that long (P6 in docs/protocol-review.md).
func TestResumeStoresItsMaxTTL(t *testing.T) {
	t.Parallel()
	inBubble(t, 5, func(r *fixture) {
		x, y := r.user(redlock.Config{}), r.user(redlock.Config{TTL: time.Minute})
		handle := r.detach(r.mustLock(x, "k"))
		l, err := y.Resume(r.Context(), handle)
		r.wantErr(err)
		synctest.Wait()
		for _, n := range r.nodes[:3] {
			n.Forget()
		}
		for range 18 { // the next renewal is after 20 s
			time.Sleep(time.Second)
			if err := r.tryLock(x, "k"); err == nil && l.Remaining() > 0 {
				r.Fatalf("another client has the lock, and the resumed lock is valid for another %v", l.Remaining())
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
		cfg.DisableRestartGuard = true
		for _, i := range order {
			client := redis.NewClient(&redis.Options{Addr: addrs[i]})
			t.Cleanup(func() { client.Close() })
			cfg.Clients = append(cfg.Clients, client)
		}
		c, err := redlock.New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		clear(cfg.Clients) // the caller may reuse the slice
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
