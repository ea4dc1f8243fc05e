package servertest

import (
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
)

func TestAnIdleClientGetsItsFirstLockAfterARollingRestart(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*redlocktest.Node){
		"with data": (*redlocktest.Node).Start, "empty": (*redlocktest.Node).StartEmpty,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				nodes := redlocktest.Start(t, 3)
				client, err := nodes.Client(redlock.Config{})
				if err != nil {
					t.Fatal(err)
				}
				time.Sleep(time.Hour)
				for _, node := range nodes.Nodes() {
					node.Stop()
					time.Sleep(5 * time.Second)
					start(node)
					time.Sleep(redlock.DefaultTTL + time.Second)
				}
				if _, err := client.TryLock(t.Context(), "report"); err != nil {
					t.Errorf("the first lock: %v, want it at the first try", err)
				}
			})
		})
	}
}

// In a bubble, Go's race detector crashes if two threads set timers that are already due
// (golang/go#78156). Users' tests also break connections inside bubbles, so the client must avoid
// such timers.
func TestConnectionsMayBreakAtOnceUnderTheRaceDetector(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		f.WarmUp(u)
		var all sync.WaitGroup
		for _, node := range f.Nodes {
			all.Go(func() {
				for range 2000 {
					node.BreakListeners()
					runtime.Gosched()
				}
			})
		}
		all.Wait()
		time.Sleep(time.Second)
		f.WantErr(f.MustLock(u, "k").Unlock(f.Context()))
	})
}

// since returns the start time in a node's guard record, ql:node. It returns "" if the record does
// not match the replication ID in INFO.
func (f *realFixture) since(node int) string {
	record := fmt.Sprint(f.do([]int{node}, "HGET", "ql:node", "id"))
	if record == "" ||
		!strings.Contains(fmt.Sprint(f.do([]int{node}, "INFO", "replication")), record) {
		return ""
	}
	return fmt.Sprint(f.do([]int{node}, "HGET", "ql:node", "since"))
}

func TestIdleClientRecordsANewDataset(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 1)
	f.open(redlock.Config{})
	recorded := func() bool { return f.since(0) != "" }
	waitUntil(t, "the first contact is recorded", recorded)
	for range 2 {
		f.must(f.servers[0].Restart(true))
		back := time.Now()
		waitUntil(t, "the restart is recorded", recorded)
		t.Logf("recorded %v after the restart", time.Since(back).Round(time.Millisecond))
	}
	f.do([]int{0}, "FLUSHALL") // breaks no connection
	waitUntil(t, "the data loss is recorded", recorded)
}

// A message is one read by the server, so a pipeline counts once.
func TestIdleClientsSendLessThanOneMessageASecond(t *testing.T) {
	t.Parallel()
	const clients = 10
	f := onRealNodes(t, 1)
	for range clients {
		f.open(redlock.Config{TTL: redlock.DefaultTTL})
	}
	waitUntil(t, "a client has recorded its list", func() bool {
		return f.do([]int{0}, "HLEN", "ql:lists") == int64(2)
	})
	f.do([]int{0}, "CONFIG", "RESETSTAT")
	began := time.Now()
	<-time.After(30 * time.Second) // three health checks per client
	var messages float64
	_, rest, _ := strings.Cut(fmt.Sprint(f.do([]int{0}, "INFO", "stats")), "total_reads_processed:")
	if _, err := fmt.Sscan(rest, &messages); err != nil {
		t.Fatalf("the server does not count its reads: %v", err)
	}
	if rate := messages / clients / time.Since(began).Seconds(); rate >= 1 {
		t.Errorf("%.2f messages a second from each client, want less than one", rate)
	} else {
		t.Logf("%.2f messages a second from each client", rate)
	}
}

// The quarantine of a restarted node starts as soon as a client notices that the node is back. If
// it started only with the next vote request, a service that rarely locks would wait for the node
// every time.
func TestQuarantineStartsWhenANodeIsBack(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		q := redlocktest.Start(t, 3)
		c, err := q.Client(redlock.Config{})
		if err != nil {
			t.Fatal(err)
		}
		for _, n := range q.Nodes() {
			n.Stop()
		}
		if _, err := c.TryLock(t.Context(), "rare"); err == nil {
			t.Fatal("got a lock while all nodes are down")
		}
		for _, n := range q.Nodes() {
			n.StartEmpty()
		}
		time.Sleep(redlock.DefaultTTL + time.Second)
		if _, err := c.TryLock(t.Context(), "rare"); err != nil {
			t.Errorf("MaxTTL and a second after the nodes are back: %v", err)
		}
	})
}
