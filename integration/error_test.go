package integration

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

// Tests with servers that reply with errors. The caller must get an error that names the node, and
// never ErrHeld.

// sendToNodes sends a command to each of the first count nodes, as the admin user.
func (f *fixture) sendToNodes(count int, command ...any) {
	f.Helper()
	each(f, count, f.Nodes, func(n *Node) error {
		_, err := n.Do(f.Context(), command...)
		return err
	})
}

func (f *fixture) setConfig(count int, setting string, value any) {
	f.Helper()
	each(f, count, f.Nodes, func(n *Node) error { return n.ConfigSet(f.Context(), setting, value) })
}

// Nodes at maxmemory refuse new locks, but still extend and release held ones.
func TestOutOfMemory(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 5)
	c := f.admittedClient(redlock.Config{})
	l := f.mustTryLock(c, "k")
	f.setConfig(2, "maxmemory", 1)
	f.unlock(f.mustTryLock(c, "a minority is full"))
	f.setConfig(5, "maxmemory", 1)
	f.wantNodeErrors(c, "other", 3, "out of memory")
	for until := l.Until(); time.Until(until) > 0; time.Sleep(50 * time.Millisecond) {
		f.wantHeld(l) // it is being renewed
	}
	f.must(l.Extend(t.Context()))
	f.unlock(l)
	f.waitKeyGone(ttl, "k")
	f.setConfig(5, "maxmemory", 0)
	f.unlock(f.lockWithin(ttl, c, "k"))
}

// redis/go-redis #790; envoyproxy/ratelimit 1191: pooled connections to a node that was made a
// replica answered READONLY until the process was restarted.
func TestReadOnly(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 5)
	c := f.admittedClient(redlock.Config{})
	l := f.mustTryLock(c, "held")
	f.waitOnAllNodes(c, "held")
	f.sendToNodes(1, "REPLICAOF", "127.0.0.1", 1) // no server listens there
	f.unlock(f.mustTryLock(c, "one is a replica"))
	f.wantHeld(l)
	f.sendToNodes(3, "REPLICAOF", "127.0.0.1", 1)
	f.wantNodeErrors(c, "k", 3, "replica")
	f.sendToNodes(3, "REPLICAOF", "NO", "ONE")
	f.unlock(f.lockWithin(4*ttl+20*time.Second, c, "k")) // a former replica has a longer quarantine
}

// leandromoreira/redlock-rb #108; moira-alert/moira 680: missing permissions were reported as a held
// lock.
func TestNoPassword(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 5, WithPassword("secret"))
	authorized := f.admittedClient(redlock.Config{Addrs: f.URLs("redis", ":secret")})
	l := f.mustTryLock(authorized, "k")
	f.wantNodeErrors(f.newClient(redlock.Config{}), "k", 3, "requires a password")
	other := f.newClient(redlock.Config{Addrs: f.URLs("redis", ":wrong")})
	wrong := f.wantNodeErrors(other, "k", 3, "refused the password")
	if strings.Contains(wrong.Error(), ":wrong@") {
		t.Errorf("the error shows a password: %v", wrong)
	}
	// This client has the password for a majority, which is enough to see that the lock is held.
	mixed := append(f.Addrs()[:2:2], f.URLs("redis", ":secret")[2:]...)
	f.wantRefused(f.newClient(redlock.Config{Addrs: mixed}), "k", redlock.ErrHeld)
	// The password is changed while a client is connected.
	f.setConfig(5, "requirepass", "other")
	each(f, 5, f.Nodes, func(n *Node) error { return n.Drop() })
	f.waitFor(ttl, "the error names the refused password", func() bool {
		_, err := authorized.TryLock(t.Context(), "other")
		return errors.Is(err, redlock.ErrNoQuorum) &&
			strings.Contains(err.Error(), "refused the password")
	})
	f.setConfig(5, "requirepass", "secret")
	f.unlock(f.lockWithin(2*ttl, authorized, "other"))
	f.must(ignore(l.Unlock(t.Context()), redlock.ErrLost))
}

// Permissions are revoked while a lock is held, and then restored.
func TestNoPermissions(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 5, WithUser("user locks on >secret ~* &* +@all"))
	urls := f.URLs("redis", "locks:secret")
	c := f.admittedClient(redlock.Config{Addrs: urls, TTL: 6 * time.Second})
	l := f.mustTryLock(c, "k")
	f.sendToNodes(2, "ACL", "SETUSER", "locks", "-@scripting")
	f.unlock(f.mustTryLock(c, "a minority refuses"))
	f.sendToNodes(5, "ACL", "SETUSER", "locks", "-@scripting")
	f.wantNodeErrors(c, "other", 3, "lacks permissions")
	if err := l.Extend(t.Context()); !errors.Is(err, redlock.ErrNoQuorum) {
		t.Errorf("extend: %v, want ErrNoQuorum", err)
	}
	f.wantHeld(l)
	f.sendToNodes(5, "ACL", "SETUSER", "locks", "+@scripting")
	f.must(l.Extend(t.Context()))
	f.unlock(l)
}

// taskforcesh/bullmq #265; redis/redis-py 375: nodes are busy with another client's script.
func TestBusy(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 5, WithConfig("lua-time-limit 100"))
	c := f.admittedClient(redlock.Config{TTL: 12 * time.Second, NodeTimeout: time.Second})
	l := f.mustTryLock(c, "k")
	var looping sync.WaitGroup
	defer looping.Wait()
	loop := func(n *Node) error {
		looping.Go(func() { // ends with SCRIPT KILL, or when the command times out
			_, _ = n.Do(context.Background(), "EVAL", "while true do end", 0)
		})
		f.waitFor(10*time.Second, "the node says that it is busy", func() bool {
			_, err := n.Do(t.Context(), "GET", "k")
			return err != nil && strings.HasPrefix(err.Error(), "BUSY")
		})
		return nil
	}
	f.must(loop(f.Nodes[0]))
	f.unlock(f.mustTryLock(c, "one is busy"))
	f.must(loop(f.Nodes[1]), loop(f.Nodes[2]))
	f.wantNodeErrors(c, "three are busy", 3, "busy")
	if err := l.Extend(t.Context()); !errors.Is(err, redlock.ErrNoQuorum) {
		t.Errorf("extend: %v, want ErrNoQuorum", err)
	}
	f.wantHeld(l)
	f.sendToNodes(3, "SCRIPT", "KILL")
	start := time.Now()
	f.unlock(f.lockWithin(time.Minute, c, "three were busy"))
	t.Logf("normal %v after the kill", time.Since(start).Round(time.Millisecond))
	f.must(l.Extend(t.Context()))
	f.unlock(l)
}

// redis/go-redis #1131: a node replies LOADING while it loads its data. Afterward it has stale data,
// and must not vote for another client while the lock is held.
func TestLoading(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 5, WithConfig("save 3600 1", "rdbcompression no",
		"loading-process-events-interval-bytes 1024", "key-load-delay 100"))
	a := f.admittedClient(redlock.Config{TTL: time.Minute})
	b := f.newClient(redlock.Config{TTL: time.Minute})
	f.sendToNodes(3, "EVAL", "for i = 1, 6000 do redis.call('SET', 'filler' .. i, i) end", 0)
	f.must(f.Nodes[3].Pause(), f.Nodes[4].Pause())
	f.sendToNodes(3, "SAVE") // a snapshot without the lock
	f.sendToNodes(3, "CONFIG", "SET", "save", "")
	l := f.mustTryLock(a, "k", redlock.WithoutRenewal())
	each(f, 3, f.Nodes, (*Node).Kill)
	f.must(f.Nodes[3].Unpause(), f.Nodes[4].Unpause())
	loaded := make(chan error, 3)
	for _, n := range f.Nodes[:3] {
		go func() { loaded <- n.Start() }()
	}
	sawLoading := false
	for back := 0; back < 3; {
		select {
		case err := <-loaded:
			f.must(err)
			back++
		case <-time.After(10 * time.Millisecond):
			round := f.wantRefused(b, "k", redlock.ErrNoQuorum)
			sawLoading = sawLoading || strings.Contains(round.Error(), "still loading its data")
		}
	}
	if !sawLoading {
		t.Error("no error said that a node was loading")
	}
	f.wantNodeErrors(b, "k", 3, "restarted or flushed") // they answer again, but may not vote yet
	f.wantHeld(l)
}

// redis/go-redis #3228; leandromoreira/redlock-rb 27: after SCRIPT FLUSH, pipelines failed forever.
func TestScriptFlush(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 5)
	c := f.admittedClient(redlock.Config{})
	l := f.mustTryLock(c, "k")
	for range 50 {
		f.sendToNodes(3, "SCRIPT", "FLUSH")
		f.must(l.Extend(t.Context()))
		f.sendToNodes(3, "SCRIPT", "FLUSH")
		f.unlock(f.mustTryLock(c, "other"))
	}
	f.sendToNodes(5, "SCRIPT", "FLUSH")
	f.unlock(l)
	f.waitKeyGone(ttl, "k")
}

// samcook/RedLock.net #48 and 93, second case: FLUSHALL while a lock is held. The holder finds out
// at its next renewal. Until then, the nodes vote for no other client.
func TestFlushAll(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 5)
	a, b := f.admittedClient(redlock.Config{}), f.newClient(redlock.Config{})
	contested := f.startContest(a, "k")
	start := time.Now()
	f.sendToNodes(5, "FLUSHALL")
	if !contested.contenderWins(f, b, 5*ttl) {
		t.Fatal("the nodes did not resume voting")
	}
	if took := time.Since(start); took < ttl-100*time.Millisecond {
		t.Errorf("the contender got the lock after %v, want MaxTTL, %v", took, ttl)
	}
	f.wantLostWithin(0, contested.first)
	f.unlock(contested.second)
}

// If only a minority is flushed, the holder repairs its key.
func TestFlushAllOfAMinority(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 5)
	a, b := f.admittedClient(redlock.Config{}), f.newClient(redlock.Config{})
	contested := f.startContest(a, "k")
	f.sendToNodes(2, "FLUSHALL")
	if contested.contenderWins(f, b, 2*ttl) {
		t.Error("the contender got the lock")
	}
	f.wantHeld(contested.first)
	f.unlock(contested.first)
}

// go-redsync/redsync #125, #107, #124: the application has a hash under the name of the lock.
func TestWrongType(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 5)
	c := f.admittedClient(redlock.Config{})
	f.sendToNodes(2, "HSET", "k", "the application's", "data")
	f.unlock(f.mustTryLock(c, "k"))
	f.sendToNodes(5, "HSET", "k", "the application's", "data")
	f.wantNodeErrors(c, "k", 3, "not a lock")
	each(f, 5, f.Nodes, func(n *Node) error {
		data, err := n.Do(t.Context(), "HGET", "k", "the application's")
		if err == nil && data != "data" {
			err = errors.New("the application's data is gone")
		}
		return err
	})
}

// mike-marcacci/node-redlock #65, #11: nodes that cannot write to disk refuse all writes.
func TestNoDisk(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 5)
	c := f.admittedClient(redlock.Config{TTL: time.Minute})
	first, second := f.mustTryLock(c, "first"), f.mustTryLock(c, "second")
	refuseWrites := func(n *Node) {
		f.must(n.LoseDisk(), n.ConfigSet(t.Context(), "save", "3600 1"))
		_, err := n.Do(t.Context(), "BGSAVE")
		f.must(err)
		f.waitFor(10*time.Second, "the save has failed", func() bool {
			info, _ := n.Do(t.Context(), "INFO", "persistence")
			text, _ := info.(string)
			return strings.Contains(text, "rdb_last_bgsave_status:err")
		})
	}
	refuseWrites(f.Nodes[0])
	f.unlock(first)
	refuseWrites(f.Nodes[1])
	refuseWrites(f.Nodes[2])
	f.wantNodeErrors(c, "other", 3, "refuses writes")
	if err := second.Unlock(t.Context()); !errors.Is(err, redlock.ErrNoQuorum) {
		t.Errorf("unlock: %v, want ErrNoQuorum", err)
	}
	f.setConfig(3, "save", "")
	f.unlock(second) // a second Unlock is harmless
	f.waitKeyGone(10*time.Second, "first")
	f.waitKeyGone(10*time.Second, "second")
}

// A node that has fewer replicas than min-replicas-to-write refuses writes.
func TestNotEnoughReplicas(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 3)
	c := f.admittedClient(redlock.Config{})
	f.setConfig(1, "min-replicas-to-write", 1)
	f.unlock(f.mustTryLock(c, "one refuses"))
	f.setConfig(3, "min-replicas-to-write", 1)
	f.wantNodeErrors(c, "k", 2, "without enough replicas")
	f.setConfig(3, "min-replicas-to-write", 0)
	f.unlock(f.lockWithin(2*ttl, c, "k"))
}

// mike-marcacci/node-redlock #294, #61: members of one Redis Cluster were used as independent nodes.
func TestMembersOfACluster(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 3)
	members := ForTest(t, 2, WithConfig("cluster-enabled yes"))
	mixed := f.newClient(redlock.Config{Addrs: append(f.Addrs(), members.Addrs()...)})
	_ = mixed.Admit(t.Context()) // admits the three independent nodes
	f.unlock(f.lockWithin(2*ttl, mixed, "k"))
	refused := 0
	for _, n := range mixed.Nodes(t.Context()) {
		if n.Err != nil && strings.Contains(n.Err.Error(), "needs a hash tag") {
			refused++
		}
	}
	if refused != 2 {
		t.Errorf("%d nodes are refused as members of a cluster, want 2", refused)
	}
	alone := f.newClient(redlock.Config{Addrs: members.Addrs()})
	f.wantNodeErrors(alone, "k", 1, "needs a hash tag")
}

// One server behind two addresses never gives two votes.
func TestOneServerTwice(t *testing.T) {
	t.Parallel()
	f := newFixture(t, 2)
	proxies, err := f.NewProxies()
	f.must(err)
	c := f.newClient(redlock.Config{Addrs: []string{f.Nodes[0].Addr(), proxies[0].Addr(),
		f.Nodes[1].Addr()}})
	_ = c.Admit(t.Context())
	f.unlock(f.lockWithin(3*ttl, c, "k")) // needs the votes of both servers
	f.must(f.Nodes[1].Kill())
	if round := f.wantRefused(c, "k", redlock.ErrNoQuorum); round.Votes > 1 {
		t.Errorf("got %d votes from one server", round.Votes)
	}
}
