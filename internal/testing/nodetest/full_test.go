package nodetest

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

func TestFullFakeNode(t *testing.T) {
	t.Parallel()
	node := fakenode.New("fake")
	checkFull(t, Subject{Node: node, Data: node}, func() { node.SetFull(true) })
	node.SetFull(false)
	checkFullWithSpares(t, Subject{Node: node, Data: node}, func() { node.SetFull(true) })
}

func TestFullRedis(t *testing.T) {
	t.Parallel()
	redisproc.Require(t)
	server := redisproc.ForTest(t, 1)[0]
	subject, _ := overRedis(t, server.Addr())
	limit := func(bytes string) {
		if _, err := server.Do(t.Context(), "CONFIG", "SET", "maxmemory", bytes); err != nil {
			t.Fatal(err)
		}
	}
	checkFull(t, subject, func() { limit("1") })
	limit("0")
	checkFullWithSpares(t, subject, func() { limit("1") })
}

// checkFullWithSpares checks that a cache with nothing left to evict still extends and releases an
// evicted lock, and sweeps.
func checkFullWithSpares(t *testing.T, s Subject, fill func()) {
	t.Helper()
	f := newFixture(t, s)
	f.spares = true
	f.Data.SetHash(f.keys.Node, map[string]string{"spare:crashed": "1000 ql1:other/1"}, 0)
	f.acquire(f.request("ql1:me/1"), script.Done)
	f.evict(f.keys.Lock)

	fill()
	f.wantError(f.named("free").request("ql1:me/1").Command(), "OOM")
	f.extend("ql1:me/1", time.Hour, 0, script.Done)
	f.release("ql1:me/1", script.Done)
	f.inspect(script.NoKey)
	f.text(Command(script.Sweep, f.keys.Node))
	f.wantNoField("spare:crashed")
}

// checkFull checks that a node at maxmemory extends and releases locks, deletes idle counters, and
// refuses commands that need memory.
func checkFull(t *testing.T, s Subject, fill func()) {
	t.Helper()
	f := newFixture(t, s)
	free := f.named("free")
	req := f.request("ql1:me/1")
	f.acquire(req, script.Done)
	f.put(pauseOf("job", 1))
	idle := newFixture(t, s)
	idle.setNode(identityA, -time.Hour, -time.Hour, time.Minute)
	counter := idle.setCounter(-time.Minute)

	fill()
	f.wantError(PutControls(f.keys, pauseOf("job", 2)), "OOM")
	f.wantError(PutControls(KeysOf("other:", "job"), pauseOf("job", 2)), "OOM")
	f.wantError(CommitRequest(f.keys, req.Token, 1000, 1, farFuture), "OOM")
	f.controls(Control(f.keys, "poll"))
	f.wantControls(pauseOf("job", 1))
	f.wantError(Command(script.Writable, free.keys.Hash, f.keys.Node), "OOM")
	f.wantError(free.request("ql1:me/1").Command(), "OOM")
	free.wantHolder("")
	f.wantError(Raise(f.keys, req.Token, req.Proposed+1, week), "OOM")
	f.wantError(Swap(f.keys, req.Token, "ql1:me/2", time.Hour, week), "OOM")
	f.wantError(Commit(f.keys, req.Token, 1000, 1, time.Hour, week), "OOM")
	f.wantError(Note(f.keys, 1000, failedRun(req.Token, 1), storedSchedule(8), week), "OOM")
	f.wantError(f.confirmation(req.Token, f.now()), "OOM")
	f.wantError(Admit(f.keys, time.Minute, 0, "", Dataset{Identity: identityA}), "OOM")
	f.wantHolder(req.Token)
	f.wantCounter(digits(req.Proposed))

	f.extend(req.Token, time.Hour, 2*week, script.Done)
	f.wantTTL(f.keys.Lock, time.Hour)
	f.wantTTL(f.keys.Hash, 2*week)
	f.inspect(script.OtherOwner)
	f.ticks(8, 1000)
	f.releaseAfter(req.Token, time.Minute)
	f.wantTTL(f.keys.Lock, time.Minute)
	f.release(req.Token, script.Done)
	f.wantHolder("")

	idle.text(Forget(counter+1, idle.keys))
	idle.wantCounter("")
	idle.wantFloor(counter + 1)
}
