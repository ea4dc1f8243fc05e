package status_test

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/schedule/status"
)

func TestHealthFollowsTheLifeOfTheScheduler(t *testing.T) {
	inBubble(t, func(r *rig) {
		a, b := r.replica("web-1"), r.replica("web-2")
		health := status.Health(a.Scheduler)
		get(r, health, "/").is(503).says("not started")
		a.Start()
		get(r, health, "/?need=quorum").is(200).says("ok: 3 of 3 nodes vote")
		get(r, health, "/?need=qourum").is(400).says("need=quorum")
		a.stop()
		get(r, health, "/").is(503).says("shut down")

		b.Start()
		must(r, b.client.Close())
		get(r, status.Health(b.Scheduler), "/").is(503).says("client is closed")
		get(r, status.Page(b.Scheduler), "/").is(200).says("client is closed")
	})
}

func TestHealthTellsOfAnOutageAndNeverWaits(t *testing.T) {
	inBubble(t, func(r *rig) {
		a := r.replica("web-1")
		a.Start()
		probe := func(target string) answer {
			time.Sleep(2 * time.Second)
			began := time.Now()
			got := get(r, status.Health(a.Scheduler), target)
			if took := time.Since(began); took != 0 {
				r.Errorf("waited %v", took)
			}
			return got
		}
		r.freeze(2)
		probe("/").is(200) // nothing else asks these nodes
		probe("/").is(200).says("no quorum: 1 of 3 nodes votes, ticks need 2")
		probe("/?need=quorum").is(503)
		r.freeze(1)
		probe("/?need=quorum").is(200).says("ok: 2 of 3")
		r.nodes[1].Restart()
		probe("/?need=quorum").is(503) // it answers, but may not vote yet
		time.Sleep(30 * time.Second)
		probe("/?need=quorum").is(200)
	})
}

func TestAReplicaThatStartsInAnOutageIsAliveAndKnowsNoFailures(t *testing.T) {
	inBubble(t, func(r *rig) {
		r.freeze(3)
		a := r.replica("web-1")
		a.add("sync", nightly, takes(0, nil))
		a.Start()
		get(r, status.Health(a.Scheduler), "/").is(200).says("no quorum: 0 of 3")
		get(r, status.Metrics(a.Scheduler), "/").is(200).lacks("quorumlock_job_failures{").
			has(sample("next_time_seconds", "sync", midnight+3*60*60))
	})
}
