package guardtest

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

func TestAQuarantineNamesItsCause(t *testing.T) {
	t.Parallel()
	const (
		failover = "newly promoted in a failover"
		newData  = "new, restarted or flushed"
		either   = failover + ", or else " + newData
	)
	failOver := func(r *replicated) {
		successor := r.promote(2)
		r.primary.Demote(successor)
		r.primary = successor
		r.address.MoveTo(successor)
		r.address.Reconnect()
	}
	for _, c := range []struct {
		name          string
		before, event func(*replicated)
		running, new  string // the cause for a client that saw the event, and for one that did not
	}{
		{"failover", func(*replicated) {}, failOver, failover, either},
		{"restart from a snapshot", func(*replicated) {},
			func(r *replicated) { r.primary.Reboot() }, newData, newData},
		{"flush of a promoted server", failOver,
			func(r *replicated) { r.primary.Flush() }, newData, either},
	} {
		t.Run(c.name, func(t *testing.T) {
			withReplicas(t, 2, func(r *replicated) {
				c.before(r)
				time.Sleep(time.Minute)
				r.awaitVote()
				earlier := len(r.Log.String())

				c.event(r)
				ctx, cancel := context.WithTimeout(r.Context(), 5*time.Second)
				defer cancel()
				_, _ = r.Lock(ctx, "k") // it logs its wait
				wantCause := func(err error, want string) {
					r.Helper()
					if !strings.HasSuffix(fmt.Sprint(err), "s: "+want) {
						r.Errorf("got %v, want the cause %q", err, want)
					}
				}
				wantCause(r.try(), c.running)
				wantCause(r.Client.Nodes(r.Context())[0].Err, c.running)
				late := processAt(r.Fake, r.primary.Address(), redlock.Config{Prefix: "{shop}:"})
				wantCause(late.Nodes(r.Context())[0].Err, c.new)

				log := r.Log.String()[earlier:]
				if n := strings.Count(log, fmt.Sprintf("why=%q", c.running)); n != 2 {
					r.Errorf("got %q %d times, want it for the node and for Lock:\n%s", c.running, n, log)
				}
				if strings.Contains(log, "its data; it has failed over") != (c.running == failover) {
					r.Errorf("want a message about a failover only after one:\n%s", log)
				}
			})
		})
	}
}
