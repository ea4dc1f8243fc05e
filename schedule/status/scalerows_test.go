//go:build linux

package status_test

import (
	"context"
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/internal/testing/cpu"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// BenchmarkManyRows starts one replica with idle daily rows on one real node. It measures the first
// minute, and then how long the replica needs to store all schedules again after a flush:
//
//	go test ./schedule/status -run '^$' -bench ManyRows -benchtime 1x -jobs 100000
func BenchmarkManyRows(b *testing.B) {
	for b.Loop() {
		measureRows(b, *smallSize)
	}
}

func measureRows(b *testing.B, rows int) {
	nodes, err := redisproc.Start(b.Context(), 1)
	must(b, err)
	defer nodes.Close()
	client, err := redlock.New(redlock.Config{Addrs: nodes.Addrs(), NodeTimeout: 2 * time.Second})
	must(b, err)
	defer client.Close()
	s, err := schedule.New(client, schedule.WithSource(idleRows(b, rows), 20*time.Second))
	must(b, err)
	defer func() { must(b, s.Shutdown(b.Context())) }()
	untilStored := func() float64 {
		for began := time.Now(); time.Since(began) < 15*time.Minute; time.Sleep(time.Second / 4) {
			if n, _ := nodes[0].Do(b.Context(), "ZCARD", keyspace.Jobs); n == int64(rows) {
				return time.Since(began).Seconds()
			}
		}
		b.Fatal("the node does not list all rows")
		return 0
	}
	minute, used := time.After(time.Minute), cpu.Used()
	s.Start()
	b.ReportMetric(untilStored(), "stored-s")
	time.Sleep(settleTime)
	<-minute
	b.ReportMetric((cpu.Used() - used).Seconds(), "start-cpu-s")
	var usage syscall.Rusage
	must(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	b.ReportMetric(float64(usage.Maxrss)*1024/1e6, "resident-MB")
	b.ReportMetric(liveMegabytes(), "live-MB")
	_, err = nodes[0].Do(b.Context(), "FLUSHALL")
	must(b, err)
	b.ReportMetric(untilStored(), "stored-again-s")
}

// idleRows returns a source of daily jobs with a zone, which are due in about twelve hours.
func idleRows(b *testing.B, rows int) schedule.Source {
	zone, err := time.LoadLocation("Europe/Berlin")
	must(b, err)
	since, run := time.Now().In(zone).AddDate(0, -1, 0), takes(0, nil)
	return func(context.Context, ...string) ([]schedule.Job, error) {
		jobs := make([]schedule.Job, rows)
		for i := range jobs {
			crontab := fmt.Sprintf("%d %d * * *", i%60, (since.Hour()+12)%24)
			jobs[i] = row(fmt.Sprint("report:", i), crontab, run)
			jobs[i].Since, jobs[i].Options = since, []schedule.JobOption{schedule.WithZone(zone)}
		}
		return jobs, nil
	}
}
