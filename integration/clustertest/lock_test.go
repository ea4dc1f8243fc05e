package clustertest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"

	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redsyncpool"
)

// The waiters are idle during the move, so only their health checks can notice it.
func TestWaitersFollowTheSlot(t *testing.T) {
	t.Parallel()
	s := threePrimaries.slot(t)
	held := lock(t, admitted(t, s.byAddr(0)), "report")
	check := func(_ context.Context, l *redlock.Lock) error {
		if held.Remaining() > 0 || l.Token() <= held.Token() {
			return fmt.Errorf("got %v beside or before %v", l, held)
		}
		return nil
	}
	done := make(chan error, 2)
	for _, cfg := range []redlock.Config{s.byAddr(0), s.byClient(0)} {
		client := connect(t, cfg)
		go func() { done <- client.Do(t.Context(), "report", check) }()
	}
	eventually(t, "both waiters listen at the primary", s.twoWaitersListen)

	s.move()
	eventually(t, "both waiters listen at the new primary", s.twoWaitersListen)
	eventually(t, "no subscription is left at the old primary", func() error {
		return realclient.Equal(do(t, s.Nodes[0], "PUBSUB", "CHANNELS", s.prefix+"*"), "[]")
	})
	eventually(t, "the held lock lives on", func() error { return held.Extend(t.Context()) })
	unlock(t, held)
	must(t, receive(t, "the first waiter", done), receive(t, "the second waiter", done))
}

// twoWaitersListen returns nil if a release at the primary would reach two waiters for "report".
func (s *slot) twoWaitersListen() error {
	queue := do(s.t, s.primary, "ZRANGE", s.prefix+keyspace.Queue+"report", 0, -1)
	var listening int64
	for channel := range strings.FieldsSeq(strings.Trim(queue, "[]")) {
		listening += subscribers(s.t, s.primary, channel)
	}
	return realclient.Equal(listening, 2)
}

func TestFirstCallAtAnyMemberFindsTheLock(t *testing.T) {
	t.Parallel()
	s := withReplicas.slot(t)
	lock(t, admitted(t, s.byAddr(3)), "report")
	before := realclient.Admission(t, s.primary, s.prefix)
	for member := range s.Nodes {
		for _, config := range []func(int) redlock.Config{s.byAddr, s.byClient} {
			eventually(t, fmt.Sprint("the first call at member ", member), func() error {
				client := connect(t, config(member))
				defer client.Close()
				_, err := client.TryLock(t.Context(), "report")
				if err == nil {
					t.Fatalf("member %d granted a held lock", member)
				}
				if errors.Is(err, redlock.ErrHeld) {
					return nil
				}
				return err
			})
		}
	}
	if got := realclient.Admission(t, s.primary, s.prefix); got != before {
		t.Errorf("the clients started a quarantine: got %s, want %s", got, before)
	}
}

func TestAllKeysAreInTheSlotOfThePrefix(t *testing.T) {
	t.Parallel()
	s := threePrimaries.slot(t)
	clients := s.twoClients()
	for _, name := range []string{"report", s.Prefix(1) + "report", "}{", "{}"} {
		held := lock(t, clients[0], name)
		must(t, realclient.Equal(do(t, s.primary, "EXISTS", s.prefix+name), "1"))
		wantRefusal(t, clients[1], name, redlock.ErrHeld, "")
		eventually(t, "inspect "+name, func() error {
			status, err := clients[1].Inspect(t.Context(), name)
			return errors.Join(err, realclient.Equal(status.Token, held.Token()))
		})
		unlock(t, held)
		if next := lock(t, clients[1], name); next.Token() <= held.Token() {
			t.Errorf("%s: got token %d after %d", name, next.Token(), held.Token())
		}
	}
	for _, other := range s.Nodes[1:] {
		must(t, realclient.Equal(do(t, other, "KEYS", "*"+s.prefix+"*"), "[]"))
	}
}

func TestHandleIsResumedAfterAMove(t *testing.T) {
	t.Parallel()
	for name, config := range map[string]func(*slot, int) redlock.Config{
		"Addrs": (*slot).byAddr, "Redis": (*slot).byClient,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := threePrimaries.slot(t)
			first, second := admitted(t, config(s, 2)), admitted(t, config(s, 2))
			held := lock(t, first, "report")
			handle, err := held.Detach()
			must(t, err)
			s.move()

			var resumed *redlock.Lock
			eventually(t, "resume", func() (err error) {
				resumed, err = second.Resume(t.Context(), handle)
				return err
			})
			must(t, realclient.Equal(resumed.Token(), held.Token()))
			wantRefusal(t, first, "report", redlock.ErrHeld, "")
			unlock(t, resumed)
			lock(t, first, "report")
		})
	}
}

func TestOpenMigrationGrantsNoLock(t *testing.T) {
	t.Parallel()
	s := threePrimaries.slot(t)
	clients := s.twoClients()
	_, err := s.BeginMove(t.Context(), s.prefix, s.Nodes[1])
	must(t, err)
	for _, client := range clients {
		wantRefusal(t, client, "report", redlock.ErrNoQuorum, "being moved")
		eventually(t, "Nodes reports the migration", func() error {
			return contains(fmt.Sprint(client.Nodes(t.Context())[0].Err), "being moved")
		})
	}
	must(t, realclient.Equal(do(t, s.Nodes[1], "KEYS", s.prefix+"*"), "[]"))
}

func TestRedsyncAndRedlockExcludeEachOther(t *testing.T) {
	t.Parallel()
	s := threePrimaries.slot(t)
	clients := s.twoClients()
	for name, theirs := range map[string]*redsync.Redsync{
		"own-pool":      redsync.New(goredis.NewPool(s.byClient(1).Redis[0])),
		"pool-addrs":    redsync.New(redsyncpool.Pools(connect(t, s.byAddr(1)))...),
		"pool-clusters": redsync.New(redsyncpool.Pools(clients[1])...),
	} {
		mutex := func(key string) *redsync.Mutex {
			return theirs.NewMutex(key, redsync.WithExpiry(ttl), redsync.WithTimeoutFactor(0.25))
		}
		m := mutex(s.prefix + name)
		eventually(t, name+": redsync locks", m.TryLock)
		wantRefusal(t, clients[0], name, redlock.ErrHeld, "")
		_, _ = m.Unlock() // if this fails, the key expires

		lock(t, clients[0], name)
		if m.TryLock() == nil {
			t.Errorf("%s: redsync got a held lock", name)
		}
		for i, member := range s.Nodes {
			key := s.Prefix(i) + name
			eventually(t, name+": redsync locks in another slot", mutex(key).TryLock)
			must(t, realclient.Equal(do(t, member, "EXISTS", key), "1"))
		}
	}
}

func TestClusterIsOneNodeOfThree(t *testing.T) {
	t.Parallel()
	s, plain := withReplicas.slot(t), redisproc.ForTest(t, 2)
	cfg := s.byAddr(3)
	cfg.Addrs = append(cfg.Addrs, plain.Addrs()...)
	holder, rival := admitted(t, cfg), connect(t, cfg)

	must(t, plain[0].Kill())
	held := lock(t, holder, "report") // needs the cluster's vote
	wantRefusal(t, rival, "report", redlock.ErrHeld, "")
	unlock(t, held)

	must(t, plain[1].Kill())
	wantRefusal(t, rival, "other", redlock.ErrNoQuorum, "") // four members have one vote
}
