//go:build unix

package status_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
)

func realReplica(tb testing.TB, addrs []string) *replica {
	p := unmanagedReplica(tb, addrs)
	tb.Cleanup(func() { p.stop(); _ = p.client.Close() })
	return p
}

// unmanagedReplica returns a replica that the caller must shut down, so that it can be freed early.
func unmanagedReplica(tb testing.TB, addrs []string) *replica {
	client, err := redlock.New(redlock.Config{Addrs: addrs, Identity: "billing-6c9d7f4b-h2vq8:1",
		DisableRestartGuard: true, Logger: slog.New(slog.DiscardHandler)})
	must(tb, err)
	p := &replica{t: tb, client: client}
	p.Scheduler, err = schedule.New(client)
	must(tb, err)
	return p
}

func TestPasswordsAreNeverShown(t *testing.T) {
	t.Parallel()
	addrs := redisproc.ForTest(t, 3, redisproc.WithPassword("hunter2")).Addrs()
	a := realReplica(t, []string{"redis://:hunter2@" + addrs[0], "redis://default:hunter2@" + addrs[1],
		"redis://:hunter3@" + addrs[2]})
	a.Start()
	for deadline := time.Now().Add(time.Minute); ; <-time.After(100 * time.Millisecond) {
		get(t, status.Metrics(a.Scheduler), "/").has(addrs...).lacks("hunter")
		text := get(t, status.Page(a.Scheduler), "/").has(addrs...).lacks("hunter").Body.String() +
			get(t, status.Health(a.Scheduler), "/").Body.String()
		if strings.Contains(text, "refused the password") && strings.Contains(text, "ok: 2 of 3") {
			return
		}
		if t.Failed() || time.Now().After(deadline) {
			t.Fatalf("want two nodes that vote and one that refuses the password, got %s", text)
		}
	}
}

// BenchmarkPage measures the compressed page of 200 jobs with 40 ticks each on five real nodes.
// Running those ticks takes most of a minute. Use -benchtime 10x.
func BenchmarkPage(b *testing.B) {
	nodes := redisproc.ForTest(b, 5)
	writer, reader := realReplica(b, nodes.Addrs()), realReplica(b, nodes.Addrs())
	for i := range 200 {
		name, run := fmt.Sprint("job-", i), func(context.Context, schedule.Tick) error { return nil }
		writer.add(name, "@every 1s", run, schedule.WithHistory(40))
		reader.add(name, nightly, run, schedule.WithHistory(40))
	}
	writer.Start()
	time.Sleep(44 * time.Second)
	writer.stop()
	reader.Start()
	time.Sleep(6 * time.Second) // wait for the reader's first scan of all jobs
	page := status.Page(reader.Scheduler)
	if bars := strings.Count(get(b, page, "/").Body.String(), `" title="`); bars != 40*40 {
		b.Fatalf("got %d bars, want a full page of %d", bars, 40*40)
	}
	b.Run("read=cached", func(b *testing.B) { measure(b, page, func() {}) })
	b.Run("read=fresh", func(b *testing.B) { measure(b, page, func() { time.Sleep(time.Second) }) })
	b.Run("majority=frozen", func(b *testing.B) {
		measure(b, page, func() { // freeze again each time: the page does not wait for failed nodes
			time.Sleep(time.Second)
			must(b, errors.Join(nodes[0].Thaw(), nodes[1].Thaw(), nodes[2].Thaw()))
			time.Sleep(2 * time.Second)
			must(b, errors.Join(nodes[0].Freeze(), nodes[1].Freeze(), nodes[2].Freeze()))
		})
		get(b, page, "/").says("No quorum")
	})
}

// measure benchmarks the page, and also reports this process's CPU time and the slowest response.
func measure(b *testing.B, page http.Handler, prepare func()) {
	var cpu, slowest time.Duration
	size := 0
	for b.Loop() {
		b.StopTimer()
		prepare()
		b.StartTimer()
		began, used := time.Now(), cpuTime(b)
		size = get(b, page, "/", "Accept-Encoding", "gzip").is(200).Body.Len()
		cpu, slowest = cpu+cpuTime(b)-used, max(slowest, time.Since(began))
	}
	b.ReportMetric(cpu.Seconds()*1000/float64(b.N), "cpu-ms/op")
	b.ReportMetric(slowest.Seconds()*1000, "slowest-ms")
	b.ReportMetric(float64(size), "bytes/page")
}

func cpuTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	must(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
