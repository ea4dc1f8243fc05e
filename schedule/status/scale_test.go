//go:build unix

package status_test

import (
	"context"
	"flag"
	"fmt"
	"os"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/cpu"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
)

var (
	smallSize  = flag.Int("jobs", 10_000, "the smaller number of jobs in BenchmarkManyJobs")
	steadyTime = flag.Duration("steady", 2*time.Minute, "how long BenchmarkManyJobs lets jobs run")
)

// settleTime covers the first announcement and the first scan of all jobs.
const settleTime = 20 * time.Second

// BenchmarkManyJobs compares a replica that has 10,000 jobs with one that has ten times as many, on
// one real node. Each job is due once an hour, and the jobs are spread over the hour. It prints a
// table, and fails if a tick does not run or a scrape lacks a job. It takes about five minutes:
//
//	go test ./schedule/status -run '^$' -bench ManyJobs -benchtime 1x
func BenchmarkManyJobs(b *testing.B) { compareSizes(b, measureJobs) }

// compareSizes prints the figures for the number of jobs in -jobs, and for ten times as many.
func compareSizes(b *testing.B, measure func(b *testing.B, jobs int) figures) {
	for b.Loop() {
		small, large := measure(b, *smallSize), measure(b, 10**smallSize)
		w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
		fmt.Fprintf(w, "\n\t%d jobs\t%d jobs\tratio\n", *smallSize, 10**smallSize)
		for i, f := range small {
			fmt.Fprintf(w, "%s\t%.1f\t%.1f\t%.1f\n", f.name, f.value, large[i].value,
				large[i].value/f.value)
		}
		must(b, w.Flush())
	}
}

// A figure is one row of the table, for one number of jobs.
type figure struct {
	name  string
	value float64
}

type figures []figure

// step runs do, and records its duration and this process's CPU time.
func (f *figures) step(name string, do func()) {
	f.cpuTime(name, func() {
		began := time.Now()
		do()
		*f = append(*f, figure{name + ", ms", time.Since(began).Seconds() * 1000})
	})
}

// cpuTime runs do, and records this process's CPU time.
func (f *figures) cpuTime(name string, do func()) {
	runtime.GC()
	used := cpu.Used()
	do()
	*f = append(*f, figure{name + ", CPU ms", (cpu.Used() - used).Seconds() * 1000})
}

// memory records by how much the heap and the stacks have grown.
func (f *figures) memory(name string, before float64) {
	*f = append(*f, figure{name + ", MB", liveMegabytes() - before})
}

func liveMegabytes() float64 {
	runtime.GC()
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc+stats.StackInuse) / 1e6
}

func measureJobs(b *testing.B, jobs int) (f figures) {
	nodes, err := redisproc.Start(b.Context(), 1)
	must(b, err)
	defer nodes.Close()
	before, p := liveMegabytes(), unmanagedReplica(b, nodes.Addrs())
	defer p.client.Close()
	var ran, due [3600]atomic.Int64 // by second of the hour
	f.step("Add", func() {
		for i := range jobs {
			second := i * len(due) / jobs
			due[second].Add(1)
			when := gocron.CronJob(fmt.Sprintf("%d %d * * * *", second%60, second/60), true)
			_, err := p.Add(fmt.Sprint("tenant-", i), when, func(context.Context, schedule.Tick) error {
				ran[second].Add(1)
				return nil
			})
			must(b, err)
		}
	})
	f.step("Start", p.Start)
	started := time.Now()
	f.cpuTime(fmt.Sprint("first ", settleTime), func() { time.Sleep(settleTime) })
	f.cpuTime(fmt.Sprint("next ", *steadyTime), func() { time.Sleep(*steadyTime) })
	f.memory("memory", before)
	steadyUntil := time.Now()
	f.step("scrape", func() {
		text := get(b, status.Metrics(p.Scheduler), "/").Body.String()
		if got := strings.Count(text, "\nquorumlock_job_failures{"); got != jobs {
			b.Errorf("the scrape has the histories of %d of %d jobs", got, jobs)
		}
	})
	time.Sleep(time.Second) // the snapshot expires
	f.step("page", func() { get(b, status.Page(p.Scheduler), "/").is(200) })
	f.memory("memory with a snapshot", before)
	f.step("Shutdown", func() { must(b, p.Shutdown(b.Context())) })
	total := figure{name: "all steps, CPU ms"}
	for _, step := range f {
		if strings.HasSuffix(step.name, "CPU ms") {
			total.value += step.value
		}
	}
	for at := started.Unix() + 1; at < steadyUntil.Unix(); at++ {
		if got, want := ran[at%3600].Load(), due[at%3600].Load(); got != want {
			b.Errorf("%d of %d ticks ran at %v", got, want, time.Unix(at, 0))
		}
	}
	return append(f, total)
}
