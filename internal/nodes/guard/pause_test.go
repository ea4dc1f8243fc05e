package guard_test

import (
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/nodes/guard"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

// A pausingClock holds up its caller once, right after a reading.
type pausingClock struct{ pause time.Duration }

func (c *pausingClock) Now() clock.Reading {
	now, pause := clock.System{}.Now(), c.pause
	c.pause = 0
	time.Sleep(pause)
	return now
}

// A request is held up between its reply and the guard's mutex. If the guard used the time of the
// reply, that could replace the time of a later change, and the advice would come too early.
func TestTheAdviceToAdmitWaitsFromWhenALostReplicaIsRecorded(t *testing.T) {
	for name, request := range map[string]func(*client) error{
		"by a vote":    func(c *client) error { return c.vote("other") },
		"by a renewal": func(c *client) error { return c.run(c.extend("held"))[0].Err },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, server *fakenode.Node) {
				server.ShowReplicas(2, 0)
				slow := new(pausingClock)
				c := newClient(t, guard.Settings{Guard: true, Clock: slow}, server)
				wantNil(t, c.admit())
				wantNil(t, c.vote("held"))
				time.Sleep(time.Minute)

				server.ShowReplicas(1, 0)
				c.route.after = func(*redisnode.Batch) { slow.pause = 5 * time.Second }
				wantNil(t, request(c))
				time.Sleep(22 * time.Second)
				wantAdviceToAdmit(t, c, false)
				time.Sleep(time.Second)
				wantAdviceToAdmit(t, c, true)
			})
		})
	}
}

func wantAdviceToAdmit(t *testing.T, c *client, want bool) {
	t.Helper()
	warnings := strings.Join(c.Report(nil).Warnings, "\n")
	if got := strings.Contains(warnings, "quorumlock admit"); got != want {
		t.Errorf("the warnings %q advise admit: got %v, want %v", warnings, got, want)
	}
}
