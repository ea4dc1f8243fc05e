package schedule

import (
	"testing"
	"time"
)

// beginWithout begins a run whose mark is on all nodes but one.
func (f *trial) beginWithout(node int) *attempt {
	f.join(1, everyMinute())
	f.untilMinute(0.9)
	f.nodes.Node(node).Cut()
	a := f.next(1, time.Minute)
	time.Sleep(5 * second)
	f.nodes.Node(node).Heal()
	return a
}

// replaceAll kills all replicas, restarts the nodes, of which only the last keeps its data, and starts a
// new replica.
func (f *trial) replaceAll() {
	for _, r := range f.all {
		r.crash()
	}
	f.powerCut(second, 2)
	f.join(1, everyMinute())
	f.noMore()
}

func TestARunWhoseEndOneNodeMissedIsNotLostWhenTheOthersForget(t *testing.T) {
	inTrial(t, func(f *trial) {
		a := f.beginWithout(0)
		f.nodes.Node(2).Stop()
		a.returns <- nil
		time.Sleep(90 * second) // longer than the end is sent again
		f.nodes.Node(2).Start()
		time.Sleep(5 * time.Minute)
		f.replaceAll()
		f.wantTold()
	})
}

func TestALongRunThatAPowerCutEndsIsLost(t *testing.T) {
	t.Parallel()
	for name, away := range map[string]int{"its mark is left": 0, "only skipped ticks are left": 2} {
		t.Run(name, func(t *testing.T) {
			inTrial(t, func(f *trial) {
				f.beginWithout(away)
				time.Sleep(5*time.Minute + 10*second)
				f.replaceAll()
				f.wantTold("1+0 lost")
			})
		})
	}
}

// Later ticks run, but nobody can close the first one: one node has forgotten it, and one is down.
func TestATickThatWaitedForANodeIsToldAfterAPowerCut(t *testing.T) {
	inTrial(t, func(f *trial) {
		a := f.beginWithout(0)
		a.on.crash()
		f.nodes.Node(0).Stop()
		f.nodes.Node(1).Stop()
		f.nodes.Node(1).StartEmpty()
		time.Sleep(30 * second)
		f.join(1, everyMinute())
		time.Sleep(6 * time.Minute)
		f.wantTold()
		f.powerCut(second, 2)
		f.noMore()
		f.wantTold("1+0 lost")
	})
}
