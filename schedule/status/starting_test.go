package status_test

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/schedule/status"
)

func TestAFirstStartIsNotShownAsAnOutage(t *testing.T) {
	inBubble(t, func(r *rig) {
		r.newNodes = true
		a := r.replica("web-1")
		a.add("sync", minutely, takes(0, nil))
		a.Start()
		page, health := status.Page(a.Scheduler), status.Health(a.Scheduler)
		time.Sleep(3500 * time.Millisecond)
		get(r, page, "/").says("Starting: locks available in 7 s").lacks("quorum", "alert.svg")
		get(r, page, "/?job=sync").lacks("quorum", "alert.svg")
		get(r, health, "/").is(200).says("starting: locks available in 7 s")
		get(r, health, "/?need=quorum").is(503)
		time.Sleep(8 * time.Second)
		get(r, page, "/").says("The job is on time")
	})
}

func TestNodesThatRestartUnderARunningReplicaAreAnOutage(t *testing.T) {
	inBubble(t, func(r *rig) {
		a := r.replica("web-1")
		a.Start()
		r.until("00:05:00")
		r.nodes[0].Restart()
		r.nodes[1].Restart()
		time.Sleep(3 * time.Second)
		get(r, status.Page(a.Scheduler), "/").says("No quorum: locks available in").
			has("alert.svg").lacks("Starting")
		get(r, status.Health(a.Scheduler), "/").says("no quorum: 1 of 3")
	})
}

func TestAFirstStartWithoutAMajorityIsAnOutage(t *testing.T) {
	inBubble(t, func(r *rig) {
		r.newNodes = true
		r.freeze(2)
		a := r.replica("web-1")
		a.Start()
		get(r, status.Page(a.Scheduler), "/").says("No quorum: too few nodes vote")
	})
}
