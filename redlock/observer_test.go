package redlock_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// This test checks the calls to an Observer over the life of a lock, and that nil callbacks are
// allowed.
func TestObserver(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		var events fixture.EventRecorder
		u := f.User(redlock.Config{Observer: events.Observer()})
		empty := f.User(redlock.Config{Observer: &redlock.Observer{}})
		l := f.MustLock(u, "k")
		f.WantErr(f.TryLock(empty, "k"), redlock.ErrHeld)
		f.WantErr(l.Extend(f.Context()))
		f.WantErr(l.Unlock(f.Context()))
		l2 := f.MustLock(u, "k2")
		f.Nodes[0].Faults().Down(true)
		time.Sleep(20 * time.Second)
		f.Nodes[0].Faults().Down(false)
		time.Sleep(time.Second)
		for _, n := range f.Nodes {
			n.Delete("k2")
		}
		<-l2.Lost()
		synctest.Wait()
		if want := "gained k, freed k, gained k2, lost k2"; events.String() != want {
			t.Errorf("got events %q, want %q", events.String(), want)
		}
		events.Mu.Lock()
		defer events.Mu.Unlock()
		if len(events.Nodes) != 2 || events.Nodes[0].Err == nil || events.Nodes[1].Err != nil ||
			events.Nodes[0].Node != "node0:6379" {
			t.Errorf("got node changes %v, want node0 to fail and recover", events.Nodes)
		}
		ops := map[string]int{}
		for _, x := range events.RoundLog {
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
