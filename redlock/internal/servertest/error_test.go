package servertest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
)

// Tests with real servers that reply with errors. The caller must get an error that names the node,
// and never ErrHeld.

// wantNodeErrors fails the test unless every node error is from one of the first n nodes and
// contains words. Not all n nodes need appear, because a round ends as soon as its outcome is
// certain.
func (f *realFixture) wantNodeErrors(round *redlock.RoundError, n int, words string) {
	f.Helper()
	if minErrs := min(n, round.Quorum); len(round.Errs) < minErrs {
		f.Errorf("errors of %d nodes, want at least %d: %v", len(round.Errs), minErrs, round)
	}
	for _, e := range round.Errs {
		isOne := slices.ContainsFunc(f.servers[:n], func(s *redisproc.Node) bool {
			return strings.HasSuffix(e.Node, s.Addr())
		})
		if !isOne || !strings.Contains(e.Error(), words) {
			f.Errorf("node error %q, want one of the first %d nodes and %q", e, n, words)
		}
	}
}

// leandromoreira/redlock-rb #108; moira-alert/moira 680: missing permissions were reported as "the
// lock is taken".
func TestRealNoPassword(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 5, redisproc.WithPassword("secret"))
	var addrs []string
	for _, s := range f.servers {
		addrs = append(addrs, "redis://:secret@"+s.Addr())
	}
	knows := f.admitted(redlock.Config{Addrs: addrs})
	l := f.mustLock(knows, "k")
	open := func(addrs ...string) *redlock.Client {
		return f.open(redlock.Config{Addrs: addrs})
	}
	f.wantNodeErrors(f.wantRefusal(open(f.servers.Addrs()...), "k", redlock.ErrNoQuorum), 5,
		"requires a password")
	majority := open(append(f.servers.Addrs()[:3:3], addrs[3:]...)...)
	f.wantNodeErrors(f.wantRefusal(majority, "k", redlock.ErrNoQuorum), 3, "requires a password")
	minority := open(append(f.servers.Addrs()[:2:2], addrs[2:]...)...)
	f.wantRefusal(minority, "k", redlock.ErrHeld)
	f.mustUnlock(l)
	f.mustUnlock(f.lockWithin(time.Minute, minority, "k"))
	wrong := "redis://:wrong@" + f.servers[0].Addr()
	round := f.wantRefusal(open(wrong, addrs[1]), "k", redlock.ErrNoQuorum)
	f.wantNodeErrors(round, 1, "refused the password")
	if strings.Contains(round.Error(), ":wrong@") || strings.Contains(round.Error(), ":secret@") {
		t.Errorf("the error shows a password: %v", round)
	}
}

// Regression test: Nodes showed a node as healthy although it had started to refuse commands after
// the first contact.
func TestRealNodesThatBeginToRefuse(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 3)
	c := f.admitted(redlock.Config{})
	f.mustUnlock(f.mustLock(c, "k"))
	f.do(upTo(2), "ACL", "SETUSER", "default", "-evalsha", "-eval")
	f.wantNodeErrors(f.wantRefusal(c, "k", redlock.ErrNoQuorum), 2, "lacks permissions")
	for i, n := range c.Nodes(t.Context()) {
		if refuses := strings.Contains(fmt.Sprint(n.Err), "lacks permissions"); refuses != (i < 2) {
			t.Errorf("node %d: got error %v, want missing permissions: %v", i, n.Err, i < 2)
		}
	}
}

// Nodes at maxmemory refuse new locks, but still extend and release held locks.
func TestRealOutOfMemory(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 5)
	c := f.admitted(redlock.Config{})
	l := f.mustLock(c, "k")
	f.do(upTo(2), "CONFIG", "SET", "maxmemory", 1)
	f.mustUnlock(f.mustLock(c, "a minority is full"))
	f.do(upTo(5), "CONFIG", "SET", "maxmemory", 1)
	f.wantNodeErrors(f.wantRefusal(c, "other", redlock.ErrNoQuorum), 5, "out of memory")
	before := l.Until()
	f.must(l.Extend(t.Context()))
	if !l.Until().After(before) {
		t.Error("Extend did not move Until")
	}
	f.mustUnlock(l)
	f.awaitNoKeys("k")
	f.do(upTo(5), "CONFIG", "SET", "maxmemory", 0)
	f.mustUnlock(f.mustLock(c, "k"))
}

// go-redsync/redsync #125, #107, #124: the application has a hash under the name of the lock.
func TestRealWrongType(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 3)
	c := f.admitted(redlock.Config{})
	f.do(upTo(1), "HSET", "minority", "field", "data")
	f.mustUnlock(f.mustLock(c, "minority"))
	f.do(upTo(3), "HSET", "all", "field", "data")
	f.wantNodeErrors(f.wantRefusal(c, "all", redlock.ErrNoQuorum), 3, "not a lock")
	for _, name := range []string{"minority", "all"} {
		if got := f.do(upTo(1), "HGET", name, "field"); got != "data" {
			t.Errorf("the application's hash %s has %v, want its data", name, got)
		}
	}
}

func TestRealMinReplicasToWrite(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 3)
	c := f.admitted(redlock.Config{})
	f.do(upTo(2), "CONFIG", "SET", "min-replicas-to-write", 1)
	f.wantNodeErrors(f.wantRefusal(c, "k", redlock.ErrNoQuorum), 2, "without enough replicas")
	f.do(upTo(2), "CONFIG", "SET", "min-replicas-to-write", 0)
	f.mustUnlock(f.lockWithin(time.Minute, c, "k"))
}

// mike-marcacci/node-redlock #65, #11: nodes that cannot write to disk refuse all writes (MISCONF),
// and Unlock failed silently.
func TestRealMisconf(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 5)
	c := f.admitted(redlock.Config{})
	first, second := f.mustLock(c, "first"), f.mustLock(c, "second")
	refuseWrites := func(nodes []int) {
		for _, i := range nodes {
			f.must(os.RemoveAll(f.servers[i].Dir())) // makes saving fail
		}
		f.do(nodes, "CONFIG", "SET", "save", "3600 1")
		f.do(nodes, "BGSAVE")
		for _, i := range nodes {
			waitUntil(t, "the save has failed", func() bool {
				info, _ := f.do([]int{i}, "INFO", "persistence").(string)
				return strings.Contains(info, "rdb_last_bgsave_status:err")
			})
		}
	}
	refuseWrites(upTo(1))
	f.mustUnlock(first) // the node is retried
	refuseWrites([]int{1, 2})
	f.wantNodeErrors(f.wantRefusal(c, "other", redlock.ErrNoQuorum), 3, "refuses writes")
	err := second.Extend(t.Context())
	fixture.WantErr(t, err, redlock.ErrNoQuorum)
	f.wantHeld(second)
	err = second.Unlock(t.Context())
	fixture.WantErr(t, err, redlock.ErrNoQuorum)
	if round, ok := errors.AsType[*redlock.RoundError](err); ok {
		f.wantNodeErrors(round, 3, "refuses writes")
	}
	f.do(upTo(3), "CONFIG", "SET", "save", "")
	f.mustUnlock(second) // Unlock may be retried
	waitUntil(t, "no key is left, the retried node's included", func() bool {
		return strings.Join(append(f.keys("first"), f.keys("second")...), "") == ""
	})
	f.mustUnlock(f.mustLock(c, "second"))
}

// redis/go-redis #790; envoyproxy/ratelimit 1191: pooled connections to a node that was made a
// replica answered READONLY until the process was restarted.
func TestRealReadOnly(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 5)
	elsewhere := redisproc.ForTest(t, 1)[0]
	c := f.admitted(redlock.Config{})
	f.mustUnlock(f.mustLock(c, "k"))
	f.must(f.servers[0].ReplicaOf(elsewhere))
	f.mustUnlock(f.mustLock(c, "k"))
	f.must(f.servers[1].ReplicaOf(elsewhere), f.servers[2].ReplicaOf(elsewhere))
	err := realclient.RetryLate(func() error {
		_, err := c.TryLock(t.Context(), "k")
		return err
	})
	fixture.WantErr(t, err, redlock.ErrNoQuorum)
	if round, ok := errors.AsType[*redlock.RoundError](err); ok {
		f.wantNodeErrors(round, 3, "replica")
	}
	for i := range upTo(3) {
		f.must(f.servers[i].ReplicaOf(nil))
	}
	f.admit(c) // TestDemotedNodes waits for the quarantine
	f.mustUnlock(f.lockWithin(time.Minute, c, "after"))
}

// taskforcesh/bullmq #265; redis/redis-py 375: nodes are busy with another client's script.
func TestRealBusy(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 5, redisproc.WithConfig("lua-time-limit 100"))
	c := f.admitted(redlock.Config{})
	l := f.mustLock(c, "k")
	var looping sync.WaitGroup
	loop := func(i int) {
		looping.Go(func() { // returns after SCRIPT KILL
			_, _ = f.servers[i].Do(context.Background(), "EVAL", "while true do end", 0)
		})
		waitUntil(t, "the node says that it is busy", func() bool {
			_, err := f.servers[i].Do(context.Background(), "PING")
			return err != nil && strings.HasPrefix(err.Error(), "BUSY")
		})
	}
	loop(0)
	f.mustUnlock(f.mustLock(c, "one is busy"))
	loop(1)
	loop(2)
	f.wantNodeErrors(f.wantRefusal(c, "three are busy", redlock.ErrNoQuorum), 3, "busy")
	fixture.WantErr(t, l.Extend(t.Context()), redlock.ErrNoQuorum)
	f.wantHeld(l)
	f.do(upTo(3), "SCRIPT", "KILL")
	looping.Wait()
	began := time.Now()
	f.mustUnlock(f.lockWithin(time.Minute, c, "three were busy"))
	t.Logf("normal %v after the kill", time.Since(began).Round(time.Millisecond))
	f.must(l.Extend(t.Context()))
	f.mustUnlock(l)
}

// redis/go-redis #1131: a node replies LOADING while it loads its data. Afterwards it has old data,
// and must not vote for another client while the lock is held.
func TestRealLoading(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 5, redisproc.WithConfig("save 3600 1", "rdbcompression no",
		"key-load-delay 10000")) // few keys, because on a busy machine each short sleep is a long one
	cfg := redlock.Config{TTL: 10 * time.Minute, NodeTimeout: realTTL / 4} // loading can be slow
	a, b := f.admitted(cfg), f.open(cfg)
	// A loading server replies after every 2 MiB.
	f.do(upTo(3), "EVAL", "local text = string.rep('x', 400000)"+
		" for i = 1, 60 do redis.call('SET', 'filler' .. i, text) end", 0)
	f.must(f.servers[3].Freeze(), f.servers[4].Freeze())
	f.do(upTo(3), "SAVE") // without the lock
	l := f.mustLock(a, "k", redlock.WithoutRenewal())
	for _, i := range upTo(3) {
		f.must(f.servers[i].Kill())
	}
	f.must(f.servers[3].Thaw(), f.servers[4].Thaw())
	reported := false
	for attempt := 0; attempt < 10 && !reported; attempt++ { // a stalled client can miss the loading
		reported = f.refusesWhileLoading(b, "k")
	}
	if !reported {
		t.Error("no node ever reported that it is loading")
	}
	if n, _ := f.do(upTo(3), "EXISTS", "filler1").(int64); n != 1 {
		t.Fatal("the nodes did not load their old data")
	}
	waitUntil(t, "the nodes answer again, and are quarantined", func() bool {
		wait := 0
		for _, node := range f.wantRefusal(b, "k", redlock.ErrNoQuorum).Errs {
			if strings.Contains(node.Error(), "restarted or flushed") {
				wait++
			}
		}
		return wait == 3
	})
	f.wantHeld(l)
}

// refusesWhileLoading restarts the first three nodes with their data, and fails the test unless c
// gets ErrNoQuorum until they are back. It reports whether an error said that a node is loading.
func (f *realFixture) refusesWhileLoading(c *redlock.Client, name string) bool {
	f.Helper()
	loaded := make(chan error, 3)
	for _, i := range upTo(3) {
		go func() { loaded <- f.servers[i].Restart(false) }()
	}
	reported := false
	for back := 0; back < 3; {
		select {
		case err := <-loaded:
			f.must(err)
			back++
		case <-time.After(10 * time.Millisecond):
			round := f.wantRefusal(c, name, redlock.ErrNoQuorum)
			reported = reported || strings.Contains(round.Error(), "still loading its data")
		}
	}
	return reported
}

// redis/go-redis #3228; leandromoreira/redlock-rb 27: after a restart or SCRIPT FLUSH, pipelines
// failed permanently. This client sends the scripts again, and the node keeps voting.
func TestRealScriptFlush(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 5)
	c := f.admitted(redlock.Config{})
	l := f.mustLock(c, "k")
	f.do(upTo(3), "SCRIPT", "FLUSH")
	f.must(l.Extend(t.Context()))
	f.do(upTo(3), "SCRIPT", "FLUSH")
	f.mustUnlock(l)
	f.awaitNoKeys("k")

	var callers sync.WaitGroup
	var failed sync.Once
	for caller := range 64 {
		callers.Go(func() {
			for i := range 10 {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				l, err := c.TryLock(ctx, fmt.Sprintf("%d/%d", caller, i))
				if err == nil {
					err = l.Unlock(ctx)
				}
				cancel()
				if err != nil {
					failed.Do(func() { t.Errorf("caller %d, pair %d: %v", caller, i, err) })
				}
			}
		})
	}
	done := make(chan struct{})
	go func() { callers.Wait(); close(done) }()
	flushes := 0
	for running := true; running; flushes++ {
		f.do(upTo(3), "SCRIPT", "FLUSH")
		select {
		case <-done:
			running = false
		default:
		}
	}
	t.Logf("%d flushes of three nodes meanwhile", flushes)

	f.do(upTo(5), "SCRIPT", "FLUSH")
	f.do(upTo(5), "CONFIG", "RESETSTAT")
	for i := range 20 {
		f.mustUnlock(f.mustLock(c, fmt.Sprintf("after/%d", i)))
	}
	for i := range f.servers {
		info, _ := f.do([]int{i}, "INFO", "commandstats").(string)
		calls := 0
		if _, rest, ok := strings.Cut(info, "cmdstat_eval:calls="); ok {
			fmt.Sscanf(rest, "%d", &calls)
		}
		if calls > 7 { // acquire, release, their batch forms, raise, admit, lists
			t.Errorf("node %d was sent a script's text %d times", i, calls)
		}
	}
}

func TestRealServerAtMaxclients(t *testing.T) {
	t.Parallel()
	server := redisproc.ForTest(t, 1)[0]
	holder, own := redis.NewClient(&redis.Options{Addr: server.Addr()}),
		redis.NewClient(&redis.Options{Addr: server.Addr()})
	defer holder.Close()
	defer own.Close()
	realclient.Must(t, holder.ConfigSet(t.Context(), "maxclients", "1").Err())
	for _, cfg := range []redlock.Config{
		{Addrs: []string{server.Addr()}}, {Redis: []redis.UniversalClient{own}},
	} {
		client := realclient.Connect(t, cfg)
		realclient.Eventually(t, "the error names maxclients", func() error {
			_, err := client.TryLock(t.Context(), "k")
			if !errors.Is(err, redlock.ErrNoQuorum) || !strings.Contains(err.Error(), "maxclients") {
				return fmt.Errorf("got %v, want ErrNoQuorum that names maxclients", err)
			}
			return nil
		})
	}
}
