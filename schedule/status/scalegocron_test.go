//go:build unix

package status_test

import (
	"fmt"
	"strings"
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
