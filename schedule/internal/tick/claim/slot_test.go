package claim

import (
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/slots"
)

// The job has missed a tick before this replica started, and an operator has then run it. Another
// job's tick is due a second before this job's.
func TestJobThatMissedATickGetsTheNextSlotUnlessItGoesLast(t *testing.T) {
	t.Parallel()
	for want, last := range map[string]bool{"job": false, "other": true} {
		t.Run(want, func(t *testing.T) {
			withFixture(t, func(t *testing.T, f *fixture) {
				f.b.mustClose(t, tickAt(time.Now()), (*LateClaim).CloseMissed)
				time.Sleep(time.Second)
				if _, err := f.b.claimManual(t); err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Minute)
				pool, earlier := slots.New(1), time.Now().Add(-time.Second)
				running := pool.Occupy()
				other := pool.Request(
					slots.Request{Job: "other", At: earlier, Place: earlier, Ready: func() {}})
				var waiting sync.WaitGroup
				defer waiting.Wait()
				tick := tickAt(time.Now())
				waiting.Go(func() { _, _ = f.a.AwaitSlot(t.Context(), pool, tick, last) })
				time.Sleep(15 * time.Second)
				running.Release()
				if got := other.Granted(); got != (want == "other") {
					t.Errorf("the other job has the slot: %v; want %q to have it", got, want)
				}
			})
		})
	}
}

// The commit has reached all nodes, but only this replica knows that no run has followed.
func TestTickWithAnAbandonedCommitKeepsWaitingForASlot(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		tick := tickAt(time.Now())
		out := f.a.acquireOnly(t, tick)
		f.a.commitOn(t, tick, out, 0, 1, 2)
		f.a.Abandoned.add(out.Token, tick)
		pool := slots.New(1)
		time.AfterFunc(15*time.Second, pool.Occupy().Release)
		const last = false
		if _, err := f.a.AwaitSlot(t.Context(), pool, tick, last); err != nil {
			t.Errorf("got %v, want the slot", err)
		}
	})
}

// reserveOn leaves a reservation of the job on only the given nodes.
func (c *Claimer) reserveOn(t *testing.T, nodes vote.Set) {
	name := keyspace.Reservation + c.Job
	out := c.Access.Engine.Acquire(t.Context(), quorum.Claim{Name: name, TTL: ReservationTTL,
		Token: vote.NewToken(c.Access.Identity), Deadline: time.Now().Add(time.Second)})
	time.Sleep(10 * ms)
	c.Access.Engine.Release(
		quorum.Keys{Name: name, Token: out.Token, TTL: ReservationTTL, Nodes: 0b111 &^ nodes}, 0)
	time.Sleep(10 * ms)
}

func TestTickGivesWayToAReservationOnlyIfItHasTime(t *testing.T) {
	t.Parallel()
	for name, scene := range map[string]struct {
		b, c  vote.Set // the nodes that have these replicas' reservations
		grace time.Duration
		want  error
	}{
		"reserved":    {0b111, 0, 30 * time.Second, ErrReserved},
		"split votes": {0b001, 0b010, 30 * time.Second, ErrReserved},
		"little time": {0b111, 0, 3 * time.Second, nil},
	} {
		t.Run(name, func(t *testing.T) {
			withFixture(t, func(t *testing.T, f *fixture) {
				f.a.meetOnRoster(t, f.b)
				tick := tickWithGrace(scene.grace)
				time.Sleep(ownerOnly)
				f.b.reserveOn(t, scene.b)
				f.c.reserveOn(t, scene.c)
				if _, err := f.a.Reserve(t.Context(), tick); !errors.Is(err, scene.want) {
					t.Errorf("got %v, want %v", err, scene.want)
				}
			})
		})
	}
}
