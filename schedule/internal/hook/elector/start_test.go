package elector_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule"
)

// The nodes lose the mark of a tick, for which a new Elector is waiting.
func TestAFirstCallDoesNotOutwaitAQuarantine(t *testing.T) {
	inEachElection(t, "short TTL", func(e *election) {
		e.config.TTL = 2 * time.Second
		old := e.join()
		e.sleepUntil(time.Minute + time.Millisecond)
		e.ok(old.Close())
		e.wipe(0)
		old.client.Nodes(e.Context()) // the quarantine begins
		client, err := e.nodes.Client(e.config)
		e.ok(err)
		fresh := contender{client: client}
		e.cut(fresh)
		fresh.Elector, err = schedule.NewElector(client, "cron", e.opts...)
		e.ok(err)
		defer fresh.Close()
		time.AfterFunc(e.config.TTL+20*time.Millisecond, func() {
			for _, n := range e.nodes.Nodes() {
				n.Heal(client)
			}
		})
		if fresh.IsLeader(e.Context()) == nil {
			e.Error("the new leader starts the tick again")
		}
	})
}

func TestAFirstCallWaitsUnderALongGuard(t *testing.T) {
	for _, ttl := range []time.Duration{500 * time.Millisecond, 10 * time.Second} {
		inElection(t, fmt.Sprint(ttl), func(e *election) {
			e.config.TTL = ttl
			// A longer takeover would start the tick even if the call did not wait for the election.
			e.opts = options{schedule.WithGuard(30 * time.Second),
				schedule.WithTakeover(time.Millisecond)}
			e.jobOpts = []gocron.JobOption{gocron.WithStartAt(gocron.WithStartImmediately())}
			for _, n := range e.nodes.Nodes() {
				n.Delay(5 * time.Millisecond)
			}
			e.join()
			e.want(1, "")
		})
	}
}
