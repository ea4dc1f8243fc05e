package redlock_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

// This test checks the calls to an Observer over the life of a lock, and that nil callbacks are
// allowed.
func TestObserver(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		var events eventRecorder
		u := f.user(redlock.Config{Observer: events.observer()})
		empty := f.user(redlock.Config{Observer: &redlock.Observer{}})
		l := f.mustLock(u, "k")
		f.wantErr(f.tryLock(empty, "k"), redlock.ErrHeld)
		f.wantErr(l.Extend(f.Context()))
		f.wantErr(l.Unlock(f.Context()))
		l2 := f.mustLock(u, "k2")
		f.nodes[0].Faults().Down(true)
		time.Sleep(20 * time.Second)
		f.nodes[0].Faults().Down(false)
		time.Sleep(time.Second)
		for _, n := range f.nodes {
			n.Delete("k2")
		}
		<-l2.Lost()
		synctest.Wait()
		if want := "gained k, freed k, gained k2, lost k2"; events.String() != want {
			t.Errorf("got events %q, want %q", events.String(), want)
		}
		events.mu.Lock()
		defer events.mu.Unlock()
		if len(events.nodes) != 2 || events.nodes[0].Err == nil || events.nodes[1].Err != nil ||
			events.nodes[0].Node != "node0:6379" {
			t.Errorf("got node changes %v, want node0 to fail and recover", events.nodes)
		}
		ops := map[string]int{}
		for _, x := range events.roundLog {
			ops[x.Op]++
			if x.Nodes != 3 || (x.Err == nil && x.Votes < 2) {
				t.Errorf("unexpected round %+v", x)
			}
		}
		if ops["lock"] != 2 || ops["unlock"] != 1 || ops["extend"] < 6 {
			t.Errorf("got round counts %v", ops)
		}
	})
}
