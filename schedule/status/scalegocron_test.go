//go:build unix

package status_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
)

// BenchmarkGocronJobs is like BenchmarkManyJobs, for Locker.NewScheduler:
//
//	go test ./schedule/status -run '^$' -bench GocronJobs -benchtime 1x -jobs 1000
func BenchmarkGocronJobs(b *testing.B) { compareSizes(b, measureGocronJobs) }

func measureGocronJobs(b *testing.B, jobs int) (f figures) {
	p := realProgram(b)
	before := liveMegabytes()
	f.step("NewJob", func() {
		for i := range jobs {
			second := i * 3600 / jobs
			when := gocron.CronJob(fmt.Sprintf("%d %d * * * *", second%60, second/60), true)
			_, err := p.NewJob(when, gocron.NewTask(func() {}), gocron.WithName(fmt.Sprint("tenant-", i)))
			must(b, err)
		}
	})
	f.step("Start", p.Start)
	f.cpuTime(fmt.Sprint("first ", settleTime), func() { time.Sleep(settleTime) })
	f.memory("memory", before)
	f.step("scrape", func() {
		text := get(b, p.metrics, "/").Body.String()
		if got := strings.Count(text, "\nquorumlock_job_next_time_seconds{"); got != jobs {
			b.Errorf("the scrape has the next ticks of %d of %d jobs", got, jobs)
		}
	})
	f.step("Shutdown", func() { must(b, p.Shutdown()) })
	return f
}

// BenchmarkGocronHeap runs each job every second, 100 times, and prints the memory five times:
//
//	go test ./schedule/status -run '^$' -bench GocronHeap -benchtime 1x -jobs 1000
func BenchmarkGocronHeap(b *testing.B) {
	p := realProgram(b)
	var runs atomic.Int64
	for i := range *smallSize {
		_, err := p.NewJob(gocron.DurationJob(time.Second),
			gocron.NewTask(func(context.Context) { runs.Add(1) }), gocron.WithName(fmt.Sprint("job-", i)))
		must(b, err)
	}
	p.Start()
	for b.Loop() {
		for range 5 {
			want, deadline := runs.Load()+20*int64(*smallSize), time.Now().Add(2*time.Minute)
			for runs.Load() < want {
				if time.Now().After(deadline) {
					b.Fatalf("got %d runs, want %d: lower -jobs, or use a quieter machine", runs.Load(), want)
				}
				betweenBursts := time.Now().Truncate(time.Second).Add(1800 * time.Millisecond)
				time.Sleep(time.Until(betweenBursts))
			}
			fmt.Printf("%d runs: %.1f MB\n", runs.Load(), liveMegabytes())
		}
	}
}

// realProgram returns a program on one real node. It is not started yet.
func realProgram(b *testing.B) *program {
	replica := unmanagedReplica(b, redisproc.ForTest(b, 1).Addrs())
	replica.stop() // only its client is needed
	b.Cleanup(func() { _ = replica.client.Close() })
	locker, err := schedule.NewLocker(replica.client)
	must(b, err)
	p := &program{t: b, locker: locker, metrics: status.ForLocker(locker).Metrics()}
	p.newScheduler()
	return p
}
