package redlock_test

import (
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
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
	inBubble(t, 5, func(r *fixture) {
		u := r.user(redlock.Config{})
		r.warmUp(u)
		var all sync.WaitGroup
		for _, node := range r.nodes {
			all.Go(func() {
				for range 2000 {
					node.BreakListeners()
					runtime.Gosched()
				}
			})
		}
		all.Wait()
		time.Sleep(time.Second)
		r.wantErr(r.mustLock(u, "k").Unlock(r.Context()))
	})
}

// The health check and the first lock start a handshake with the same node at the same time. A node
// without INFO has no restart guard. The second handshake must not conclude that the node has lost
// its guard.
func TestFirstLockRacesWithHealthCheck(t *testing.T) {
	t.Parallel()
	for after := range 12 {
		inBubble(t, 3, func(r *fixture) {
			for _, n := range r.nodes {
				n.Refuse("ERR unknown command 'info'", "info")
				n.Faults().DelayRequests(fakenode.Fixed(time.Millisecond))
			}
			u := r.user(redlock.Config{})
			for _, n := range r.nodes {
				n.Flush()          // no guard record was ever stored
				n.BreakListeners() // triggers the health check now
			}
			time.Sleep(time.Duration(after) * time.Millisecond / 2)
			r.wantErr(r.tryLock(u, "report"))
		})
	}
}

// since returns the start time in a node's guard record, ql:node. It returns "" if the record does
// not match the replication ID in INFO.
func (r *realFixture) since(node int) string {
	record := fmt.Sprint(r.do([]int{node}, "HGET", "ql:node", "id"))
	if record == "" || !strings.Contains(fmt.Sprint(r.do([]int{node}, "INFO", "replication")), record) {
		return ""
	}
	return fmt.Sprint(r.do([]int{node}, "HGET", "ql:node", "since"))
}

func TestIdleClientRecordsANewDataset(t *testing.T) {
	t.Parallel()
	r := onRealNodes(t, 1)
	r.open(redlock.Config{})
	recorded := func() bool { return r.since(0) != "" }
	waitUntil(t, "the first contact is recorded", recorded)
	for range 2 {
		r.must(r.servers[0].Restart(true))
		back := time.Now()
		waitUntil(t, "the restart is recorded", recorded)
		t.Logf("recorded %v after the restart", time.Since(back).Round(time.Millisecond))
	}
	r.do([]int{0}, "FLUSHALL") // breaks no connection
	waitUntil(t, "the data loss is recorded", recorded)
}

func TestIdleClientsSendLessThanOneCommandASecond(t *testing.T) {
	t.Parallel()
	const clients = 10
	r := onRealNodes(t, 1)
	for range clients {
		r.open(redlock.Config{TTL: redlock.DefaultTTL})
	}
	calls := func(of string) (n int) { // including those inside scripts
		for line := range strings.Lines(fmt.Sprint(r.do([]int{0}, "INFO", "commandstats"))) {
			name, rest, _ := strings.Cut(line, ":calls=")
			if of == "" || name == "cmdstat_"+of {
				var got int
				fmt.Sscan(strings.Split(rest+",", ",")[0], &got)
				n += got
			}
		}
		return n
	}
	waitUntil(t, "all clients have done their handshake", func() bool { return calls("evalsha")+calls("eval") >= clients })
	<-time.After(time.Second)
	r.do([]int{0}, "CONFIG", "RESETSTAT")
	const span = 30 * time.Second // three health checks per client
	<-time.After(span)
	if rate := float64(calls("")) / clients / span.Seconds(); rate >= 1 {
		t.Errorf("%.2f commands a second from each client, want less than one", rate)
	} else {
		t.Logf("%.2f commands a second from each client", rate)
	}
}

func TestUnclosedClientIsGarbageCollected(t *testing.T) {
	t.Parallel()
	r := onRealNodes(t, 1)
	listeners := func() string { return fmt.Sprint(r.do([]int{0}, "PUBSUB", "CHANNELS")) }
	func() {
		c, err := redlock.New(redlock.Config{Addrs: r.servers.Addrs(), Logger: slog.New(slog.DiscardHandler)})
		r.must(err)
		waitUntil(t, "the client subscribes", func() bool { return strings.Contains(listeners(), "ql:free:") })
		runtime.KeepAlive(c)
	}()
	waitUntil(t, "the client's connection is closed", func() bool {
		runtime.GC()
		return !strings.Contains(listeners(), "ql:free:")
	})
}
