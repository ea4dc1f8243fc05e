package status_test

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
)

// replicaOfAPair returns a replica whose only node has one Redis replica.
func (f *fixture) replicaOfAPair() *replica {
	f.nodes, f.addressed = f.nodes[:1], true
	f.nodes[0].ShowReplicas(1, 0)
	return f.replica("web-1")
}

func TestPageAndMetricsSayHowAStopEnds(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replicaOfAPair()
		a.Start()
		page, metrics := status.Page(a.Scheduler), status.Metrics(a.Scheduler)
		const remedy = "follow docs/failovers.md#removing-redis-replicas"
		const gauge = `quorumlock_node_replica_wait_seconds{server_address="node-0:6379",` +
			`quorumlock_remedy="`
		get(f, metrics, "/").lacks("quorumlock_remedy=")

		f.nodes[0].ShowReplicas(0, 0)
		f.until("00:00:40")
		get(f, page, "/").says("Redis is not ready yet: jobs can run in", "Redis replica does not answer")
		get(f, page, "/").lacks("quorumlock admit")
		get(f, metrics, "/").has(gauge + `wait until it votes again"} 8`) // a little over 80 s

		f.nodes[0].ShowSilentReplicas(1)
		f.until("00:01:00")
		get(f, page, "/").says("Redis replicas are missing", "fell silent", remedy)
		get(f, metrics, "/").has(gauge + remedy + `"} 0` + "\n")
	})
}

const stopsAfterFailover = `quorumlock_node_stops_after_failover{server_address="node-0:6379"} `

func TestAGaugeSaysWhetherAFailoverWouldStopTheNode(t *testing.T) {
	for name, c := range map[string]struct {
		before, after int // Redis replicas
		want          string
	}{
		"a pair":                {1, 1, "0"},
		"three servers":         {2, 2, "0"},
		"two of three servers":  {2, 1, "1"},
		"three of four servers": {3, 2, "1"},
		"four of five servers":  {4, 3, "0"},
		"three of five servers": {4, 2, "1"},
		// It still votes for 10 s. A 0 would end the alert whenever a further server restarts.
		"two of four servers": {3, 1, "1"},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(f *fixture) {
				a := f.replicaOfAPair()
				f.nodes[0].ShowReplicas(c.before, 0)
				f.until("00:01:00")
				f.nodes[0].ShowReplicas(c.after, 0)
				f.until("00:01:01")
				a.client.Nodes(f.Context())
				get(f, status.Metrics(a.Scheduler), "/").has(stopsAfterFailover + c.want)
			})
		})
	}
}

// The promoted server has one Redis replica fewer, so Redis itself can refuse its writes. Neither
// Admit nor TrustReplicas changes that.
func TestAFailoverWouldStopANodeThatJustMeetsMinReplicasToWrite(t *testing.T) {
	for name, c := range map[string]struct {
		connected, needed int // Redis replicas
		trust, noGuard    bool
		want              string
	}{
		"three servers":                    {2, 1, false, false, "0"},
		"two servers":                      {1, 1, false, false, "1"},
		"three servers, and TrustReplicas": {2, 1, true, false, "0"},
		"two servers, and TrustReplicas":   {1, 1, true, false, "1"},
		"three servers, and no guard":      {2, 1, false, true, "0"},
		"two servers, and no guard":        {1, 1, false, true, "1"},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(f *fixture) {
				f.config.TrustReplicas = c.trust
				f.config.DisableRestartGuard = c.noGuard
				a := f.replicaOfAPair()
				f.nodes[0].ShowReplicas(2, c.needed)
				f.until("00:01:00")
				f.nodes[0].ShowReplicas(c.connected, c.needed)
				if err := a.client.Admit(f.Context()); err != nil {
					f.Fatal(err)
				}
				f.until("00:03:00")
				get(f, status.Metrics(a.Scheduler), "/").has(stopsAfterFailover + c.want)
			})
		})
	}
}

func TestNoFailoverWouldStopANodeWithTrustReplicas(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.config.TrustReplicas = true
		a := f.replicaOfAPair()
		for _, replicas := range []int{3, 2} {
			f.nodes[0].ShowReplicas(replicas, 0)
			time.Sleep(time.Minute)
		}
		get(f, status.Metrics(a.Scheduler), "/").has(stopsAfterFailover + "0")
	})
}

func TestOnlyReplicasThatReachTheNodeSayWhetherAFailoverWouldStopIt(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replicaOfAPair()
		metrics := status.Metrics(a.Scheduler)
		f.nodes[0].ShowReplicas(3, 0)
		f.until("00:01:00")
		f.nodes[0].ShowReplicas(2, 0)
		f.until("00:02:00")
		get(f, metrics, "/").has(stopsAfterFailover + "1")
		f.newNodes = true // so the next replica admits no node
		get(f, status.Metrics(f.replica("web-2").Scheduler), "/").has(stopsAfterFailover + "1")

		f.freeze(1)
		f.until("00:03:00")
		get(f, metrics, "/").lacks(stopsAfterFailover)
		f.freeze(0)
		f.until("00:04:00")
		get(f, metrics, "/").has(stopsAfterFailover + "1")

		if err := a.client.Admit(f.Context()); err != nil {
			f.Fatal(err)
		}
		f.until("00:05:00")
		get(f, metrics, "/").has(stopsAfterFailover + "0")
	})
}

// A promoted Redis replica may have run those ticks, before the address was rolled back.
func TestTicksOfARecountAreShownAsLostAndNotCaughtUp(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replicaOfAPair()
		var mu sync.Mutex
		minutes := map[string][]int{}
		record := func(_ context.Context, tick schedule.Tick) error {
			mu.Lock()
			defer mu.Unlock()
			minutes[tick.Job] = append(minutes[tick.Job], tick.At.Minute())
			return nil
		}
		catchUp := schedule.WithCatchUp(10, time.Hour)
		a.add("plain", "*/5 * * * *", record, catchUp)
		a.add("idempotent", "*/5 * * * *", record, catchUp, schedule.WithCatchUpAfterRestart())
		a.Start()
		f.until("00:09:00")
		f.nodes[0].ShowReplicas(0, 0)
		f.until("00:16:00")
		get(f, status.Page(a.Scheduler), "/?job=plain").says("00:10 Lost")
		mu.Lock()
		defer mu.Unlock()
		for job, want := range map[string][]int{"plain": {5, 15}, "idempotent": {5, 10, 15}} {
			if !slices.Equal(minutes[job], want) {
				f.Errorf("%s ran the ticks of minutes %v, want %v", job, minutes[job], want)
			}
		}
	})
}

func TestPageShowsAllRemediesAfterARestartWithoutRedisReplicas(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replicaOfAPair()
		f.nodes[0].ShowReplicas(3, 0)
		a.Start()
		f.until("00:01:00")
		f.nodes[0].ShowReplicas(0, 0)
		f.nodes[0].Restart()
		f.until("00:02:00")
		get(f, status.Page(a.Scheduler), "/").says("will not end", "another restart does not help",
			"TrustReplicas", "then admit the node: follow docs/failovers.md#removing-redis-replicas")
	})
}
