package status_test

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/schedule/status"
)

func TestHealthFollowsTheSchedulersLifecycle(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a, b := f.replica("web-1"), f.replica("web-2")
		health := status.Health(a.Scheduler)
		get(f, health, "/").is(503).says("not started")
		a.Start()
		get(f, health, "/?need=quorum").is(200).says("ok: 3 of 3 nodes vote")
		get(f, health, "/?need=qourum").is(400).says("need=quorum")
		a.stop()
		get(f, health, "/").is(503).says("shut down")

		b.Start()
		must(f, b.client.Close())
		get(f, status.Health(b.Scheduler), "/").is(503).says("client is closed")
		get(f, status.Page(b.Scheduler), "/").is(200).says("client is closed")
	})
}

func TestHealthReportsAnOutageAndNeverWaits(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		a.Start()
		probe := func(target string) result {
			time.Sleep(3 * time.Second) // longer than NodeTimeout
			began := time.Now()
			got := get(f, status.Health(a.Scheduler), target)
			if took := time.Since(began); took != 0 {
				f.Errorf("waited %v", took)
			}
			return got
		}
		f.freeze(2)
		probe("/").is(200) // only this probe contacts the frozen nodes
		probe("/").is(200).says("no quorum: 1 of 3 nodes votes, ticks need 2")
		probe("/?need=quorum").is(503)
		f.freeze(1)
		probe("/?need=quorum").is(200).says("ok: 2 of 3")
		f.nodes[1].Restart()
		probe("/?need=quorum").is(503) // the node answers, but is in quarantine
		time.Sleep(30 * time.Second)
		probe("/?need=quorum").is(200)
	})
}

func TestAReplicaThatStartsInAnOutageIsLiveAndOmitsFailures(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.freeze(3)
		a := f.replica("web-1")
		a.add("sync", nightly, takes(0, nil))
		a.Start()
		get(f, status.Health(a.Scheduler), "/").is(200).says("no quorum: 0 of 3")
		get(f, status.Metrics(a.Scheduler), "/").is(200).lacks("quorumlock_job_failures{").
			has(sample("next_time_seconds", "sync", midnight+3*60*60))
	})
}
