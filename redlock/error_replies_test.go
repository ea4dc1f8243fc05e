package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// replies maps the error replies of nodes to a part of the expected explanation.
var replies = map[string]string{
	"NOAUTH Authentication required.":                                     "requires a password",
	"WRONGPASS invalid username-password pair or user is disabled.":       "refused the password",
	"NOPERM User default has no permissions to run the 'evalsha' command": "lacks permissions",
	"WRONGTYPE Operation against a key holding the wrong kind of value":   "not a lock",
	"READONLY You can't write against a read only replica.":               "read-only",
	"OOM command not allowed when used memory > 'maxmemory'.":             "out of memory",
	"MISCONF Redis is configured to save RDB snapshots, but cannot":       "refuses writes",
	"LOADING Redis is loading the dataset in memory":                      "still loading",
	"BUSY Redis is busy running a script.":                                "busy running a script",
	"MOVED 3999 127.0.0.1:6381":                                           "another member of the Redis Cluster",
	"NOREPLICAS Not enough good replicas to write.":                       "without enough replicas",
	"MASTERDOWN Link with MASTER is down":                                 "lost its primary",
	"ERR something unknown":                                               "ERR something",
	"ERR The user executing the script can't run this command or subcommand script: 0b7e," +
		" on @user_script:59.": "lacks permissions",
	"ERR ACL failure in script: User locks has no permissions to run the 'hkeys' command script:" +
		" 0b7e, on @user_script:59.": "lacks permissions",
	"ERR unknown command 'evalsha', with args beginning with: '0b7e'": "a sentinel",
	// Redis 6.2 and KeyDB, within scripts
	scriptErrorPrefix + ": @user_script: 41: -OOM command not allowed when used memory >" +
		" 'maxmemory'.": "out of memory",
	scriptErrorPrefix + ": @user_script: 41: -MISCONF Redis is configured to save RDB snapshots," +
		" but cannot": "refuses writes",
	scriptErrorPrefix + ": @user_script: 41: -READONLY You can't write against a read only" +
		" replica.": "read-only",
	scriptErrorPrefix + ": @user_script: 41: -NOREPLICAS Not enough good replicas" +
		" to write.": "without enough replicas",
	scriptErrorPrefix + ": @user_script: 41: -NOPERM The user executing the script can't run this" +
		" command": "lacks permissions",
	scriptErrorPrefix + ": @user_script: 41: The user executing the script can't run this" +
		" command or subcommand": "lacks permissions",
	scriptErrorPrefix + ": WRONGTYPE Operation against a key holding the wrong kind" +
		" of value": "not a lock",
}

const scriptErrorPrefix = "ERR Error running script (call to" +
	" f_8f55ae4a3be429c6d38c5d5db3e80edf89197b64): @user_script:41"

// A node that replies with an error does not vote, and the error names the node. Such a reply never
// means ErrHeld.
//
// taskforcesh/bullmq #265; redis/redis-py 375; redis/go-redis 1131: nodes answered BUSY because of a
// slow script, or LOADING after a start, and workers never recovered from that.
func TestErrorRepliesAreMissingVotes(t *testing.T) {
	t.Parallel()
	for text, words := range replies {
		t.Run(text, func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 5, func(f *fixture.Fake) { errorReplies(f, text, words) })
		})
	}
}

func errorReplies(f *fixture.Fake, text, words string) {
	u := f.User(redlock.Config{})
	l := f.MustLock(u, "held", redlock.WithoutRenewal())
	ours := f.MustLock(u, "freed")
	check := func(what string, err error) {
		f.Helper()
		f.WantErr(err, redlock.ErrNoQuorum)
		named := map[string]bool{}
		for _, node := range f.RoundError(err).Errs {
			named[node.Node] = true
			if !strings.Contains(node.Error(), text) || !strings.Contains(node.Error(), words) ||
				!strings.Contains(node.Error(), node.Node) {
				f.Errorf("%s: got %q, want address, reply and %q", what, node, words)
			}
			var reply interface{ RedisError() }
			if !errors.As(node, &reply) {
				f.Errorf("%s: %v does not wrap the reply", what, node)
			}
		}
		if len(named) != 3 {
			f.Errorf("%s: nodes %v are named, want three", what, named)
		}
	}
	for _, n := range f.Nodes[:2] {
		n.Refuse(text)
	}
	f.WantErr(f.MustLock(u, "a minority").Unlock(f.Context()))
	f.WantErr(l.Extend(f.Context()))
	f.Nodes[2].Refuse(text)

	check("TryLock", f.TryLock(u, "k"))
	check("Extend", l.Extend(f.Context()))
	f.WantHeld(l)
	check("Unlock", ours.Unlock(f.Context()))
	_, err := u.Lock(f.WithTimeout(time.Second), "k")
	f.WantErr(err, redlock.ErrNoQuorum, context.DeadlineExceeded)
	err = u.Do(f.WithTimeout(time.Second), "k",
		func(context.Context, *redlock.Lock) error { return nil })
	f.WantErr(err, redlock.ErrNoQuorum, context.DeadlineExceeded)

	for _, n := range f.Nodes[:3] {
		n.Refuse("")
	}
	time.Sleep(time.Second)
	f.WantErr(ours.Unlock(f.Context()))
	f.WantErr(l.Extend(f.Context()))
	f.MustLock(u, "k")
	synctest.Wait()
	f.WantKeys("k", 5)
}

// This test tries every kind of failure with every call, and checks that the error kinds exclude
// each other.
func TestEveryErrorHasItsKind(t *testing.T) {
	t.Parallel()
	const ttl = time.Second
	fn := func(context.Context, *redlock.Lock) error { return nil }
	down := func(f *fixture.Fake) {
		for _, n := range f.Nodes[:2] {
			n.Faults().Down(true)
		}
	}
	takeElsewhere := func(f *fixture.Fake) { f.MustLock(f.User(redlock.Config{TTL: ttl}), "k") }
	type step func(f *fixture.Fake, u *fixture.User) error
	held := func(then func(f *fixture.Fake, u *fixture.User, l *redlock.Lock) error) step {
		return func(f *fixture.Fake, u *fixture.User) error {
			return then(f, u, f.MustLock(u, "k", redlock.WithoutRenewal()))
		}
	}
	for name, c := range map[string]struct {
		do   step
		want []error
	}{
		"TryLock: won": {func(f *fixture.Fake, u *fixture.User) error {
			return f.TryLock(u, "k")
		}, nil},
		"TryLock: held": {func(f *fixture.Fake, u *fixture.User) error {
			takeElsewhere(f)
			return f.TryLock(u, "k")
		}, []error{redlock.ErrHeld}},
		"TryLock: down": {func(f *fixture.Fake, u *fixture.User) error {
			down(f)
			return f.TryLock(u, "k")
		},
			[]error{redlock.ErrNoQuorum}},
		"TryLock: closed": {func(f *fixture.Fake, u *fixture.User) error {
			u.Close()
			return f.TryLock(u, "k")
		},
			[]error{redlock.ErrClosed}},
		"TryLock: while it is being closed": {func(f *fixture.Fake, u *fixture.User) error {
			warmUpAndDelay(f, u)
			time.AfterFunc(50*time.Millisecond, func() { u.Close() })
			return f.TryLock(u, "k")
		}, []error{redlock.ErrClosed}},
		"TryLock: the deadline passes": {func(f *fixture.Fake, u *fixture.User) error {
			warmUpAndDelay(f, u)
			_, err := u.TryLock(f.WithTimeout(50*time.Millisecond), "k")
			return err
		}, []error{redlock.ErrNoQuorum, context.DeadlineExceeded}},
		"Lock: held": {func(f *fixture.Fake, u *fixture.User) error {
			takeElsewhere(f)
			_, err := u.Lock(f.WithTimeout(2*ttl), "k")
			return err
		}, []error{redlock.ErrHeld, context.DeadlineExceeded}},
		"Lock: down": {func(f *fixture.Fake, u *fixture.User) error {
			down(f)
			_, err := u.Lock(f.WithTimeout(2*ttl), "k")
			return err
		}, []error{redlock.ErrNoQuorum, context.DeadlineExceeded}},
		"Lock: closed": {func(f *fixture.Fake, u *fixture.User) error {
			u.Close()
			_, err := u.Lock(f.Context(), "k")
			return err
		}, []error{redlock.ErrClosed}},
		"Do: done": {func(f *fixture.Fake, u *fixture.User) error {
			return u.Do(f.Context(), "k", fn)
		}, nil},
		"Do: closed": {func(f *fixture.Fake, u *fixture.User) error {
			u.Close()
			return u.Do(f.Context(), "k", fn)
		}, []error{redlock.ErrClosed}},
		"Extend: extended": {held(func(f *fixture.Fake, _ *fixture.User, l *redlock.Lock) error {
			return l.Extend(f.Context())
		}), nil},
		"Extend: down": {held(func(f *fixture.Fake, _ *fixture.User, l *redlock.Lock) error {
			down(f)
			return l.Extend(f.Context())
		}), []error{redlock.ErrNoQuorum}},
		"Extend: the deadline passes": {held(func(f *fixture.Fake, _ *fixture.User,
			l *redlock.Lock) error {
			fixture.DelayReplies(100*time.Millisecond, f.Nodes...)
			return l.Extend(f.WithTimeout(50 * time.Millisecond))
		}), []error{redlock.ErrNoQuorum, context.DeadlineExceeded}},
		"Extend: expired": {held(func(f *fixture.Fake, _ *fixture.User, l *redlock.Lock) error {
			time.Sleep(2 * ttl)
			return l.Extend(f.Context())
		}), []error{redlock.ErrLost}},
		"Extend: the keys are gone": {held(func(f *fixture.Fake, _ *fixture.User,
			l *redlock.Lock) error {
			for _, n := range f.Nodes {
				n.Delete("k")
			}
			return l.Extend(f.Context())
		}), []error{redlock.ErrLost}},
		"Extend: freed": {held(func(f *fixture.Fake, _ *fixture.User, l *redlock.Lock) error {
			f.WantErr(l.Unlock(f.Context()))
			return l.Extend(f.Context())
		}), []error{redlock.ErrNotHeld}},
		"Extend: closed": {held(func(f *fixture.Fake, u *fixture.User, l *redlock.Lock) error {
			f.WantErr(u.Close())
			return l.Extend(f.Context())
		}), []error{redlock.ErrClosed}},
		"Unlock: freed": {held(func(f *fixture.Fake, _ *fixture.User, l *redlock.Lock) error {
			return l.Unlock(f.Context())
		}), nil},
		"Unlock: down": {held(func(f *fixture.Fake, _ *fixture.User, l *redlock.Lock) error {
			down(f)
			return l.Unlock(f.Context())
		}), []error{redlock.ErrNoQuorum}},
		"Unlock: lost": {held(func(f *fixture.Fake, _ *fixture.User, l *redlock.Lock) error {
			time.Sleep(2 * ttl)
			return l.Unlock(f.Context())
		}), []error{redlock.ErrNotHeld, redlock.ErrLost}},
		"Unlock: lost and taken": {held(func(f *fixture.Fake, _ *fixture.User, l *redlock.Lock) error {
			time.Sleep(2 * ttl)
			takeElsewhere(f)
			return l.Unlock(f.Context())
		}), []error{redlock.ErrNotHeld, redlock.ErrLost, redlock.ErrHeld}},
		"Unlock: overwritten by another client": {held(func(f *fixture.Fake,
			_ *fixture.User, l *redlock.Lock) error {
			f.SetKey("k", "ql1:B/1", time.Minute)
			return l.Unlock(f.Context())
		}), []error{redlock.ErrNotHeld, redlock.ErrLost, redlock.ErrHeld}},
		"Unlock: gone while it was valid": {held(func(f *fixture.Fake,
			_ *fixture.User, l *redlock.Lock) error {
			for _, n := range f.Nodes {
				n.Delete("k")
			}
			return l.Unlock(f.Context())
		}), []error{redlock.ErrNotHeld, redlock.ErrLost}},
		"Unlock: closed": {held(func(f *fixture.Fake, u *fixture.User, l *redlock.Lock) error {
			f.WantErr(u.Close())
			return l.Unlock(f.Context())
		}), []error{redlock.ErrClosed}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				err := c.do(f, f.User(redlock.Config{TTL: ttl}))
				f.WantErr(err, c.want...)
				op, _, _ := strings.Cut(strings.ToLower(strings.TrimPrefix(name, "Try")), ":")
				if op == "do" {
					op = "lock"
				}
				if err == nil {
					return
				}
				if round := f.RoundError(err); round.Op != op || round.Name != "k" {
					t.Errorf("op %q of %q, want %q of \"k\"", round.Op, round.Name, op)
				}
				if text := err.Error(); !strings.HasPrefix(text, fmt.Sprintf("redlock: %s \"k\": ", op)) {
					t.Errorf("got text %q, want package, op and name first", text)
				}
			})
		})
	}
}

// warmUpAndDelay completes the user's handshakes, and then delays each reply by 100 ms.
func warmUpAndDelay(f *fixture.Fake, u *fixture.User) {
	f.WarmUp(u)
	fixture.DelayReplies(100*time.Millisecond, f.Nodes...)
}

// go-redsync/redsync #125, #107, #124: Unlock always said "already taken", whether the lock had never
// been held, had expired, was held by another, or the key was no lock at all.
// TestEveryErrorHasItsKind covers the first three.
func TestLockNamedLikeAnApplicationsHash(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		l := f.MustLock(u, "k")
		for _, n := range f.Nodes {
			n.SetHash("k", map[string]string{"the application's": "data"}, 0)
			n.SetHash("never locked", map[string]string{"the application's": "data"}, 0)
		}
		for what, err := range map[string]error{
			"TryLock": f.TryLock(u, "never locked"), "Unlock": l.Unlock(f.Context()),
		} {
			f.WantErr(err, redlock.ErrNoQuorum)
			if round := f.RoundError(err); len(round.Errs) < 2 ||
				!strings.Contains(round.Errs[0].Error(), "WRONGTYPE") {
				t.Errorf("%s: %v, want the nodes' WRONGTYPE", what, err)
			}
		}
		time.Sleep(time.Minute) // until all retries have ended
		for _, n := range f.Nodes {
			for _, key := range []string{"k", "never locked"} {
				if n.Hash(key)["the application's"] != "data" || n.TTL(key) != fakenode.NoExpiry {
					t.Errorf("%v: %q was changed", n, key)
				}
			}
		}
	})
}

// mike-marcacci/node-redlock #294, #61; leandromoreira/redlock-rb 63; samcook/RedLock.net 91, 107: if
// members of one Redis Cluster were used as independent nodes, the error was only "no quorum".
func TestMembersOfAClusterAreNamedAsSuch(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"MOVED 3999 10.0.0.2:6381", "ASK 3999 10.0.0.2:6381",
		"CLUSTERDOWN The cluster is down", "CROSSSLOT Keys in request don't hash to the same slot"} {
		t.Run(text, func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				u := f.User(redlock.Config{})
				for _, n := range f.Nodes {
					n.Refuse(text)
				}
				err := f.TryLock(u, "k")
				f.WantErr(err, redlock.ErrNoQuorum)
				for _, node := range f.RoundError(err).Errs {
					if !strings.Contains(node.Error(), "Redis Cluster") ||
						!strings.Contains(node.Error(), node.Node) {
						t.Errorf("got %v, want it to say what is wrong, with the address", node)
					}
				}
				f.WantKeys("k", 0)
			})
		})
	}
	t.Run("the same server twice", func(t *testing.T) {
		t.Parallel()
		_, err := redlock.New(redlock.Config{Addrs: []string{"localhost:6379", "b:1", "127.0.0.1:6379"}})
		fixture.WantErr(t, err, redlock.ErrInvalid)
		if !strings.Contains(fmt.Sprint(err), "Addrs[0] and Addrs[2]") {
			t.Errorf("got %v, want both indexes named", err)
		}
	})
}
