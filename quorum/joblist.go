package quorum

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/internal/script"
)

const (
	// maxJobList bounds the memory for the names of one node, in bytes, with jobOverhead for each
	// name. That is over two million names of 45 bytes. It also ends a list that a node never ends.
	maxJobList  = 256 << 20
	jobOverhead = 64
	// jobReaders is how many jobs one call of ReadJobs reads at once.
	jobReaders = 256
)

var errJobListTooLong = fmt.Errorf("the list of jobs takes more than %d MiB: use fewer job names, "+
	"or WithHistory(0) for short-lived jobs", maxJobList>>20)

// A JobSight is a job that the nodes know, with its newest tick.
type JobSight struct {
	Name string
	Seen time.Time // when a replica last announced it
	JobHistory
}

// JobNames asks every node for the jobs that it knows, and when each was last announced. It reads
// the list in pages, and misses no job that is listed all the while. Each page blocks and fails as
// ReadTicks does.
func (e *Engine) JobNames(
	ctx context.Context,
) (seen map[string]time.Time, errs []NodeErr, err error) {
	seen = make(map[string]time.Time)
	var mu sync.Mutex // guards seen
	errs, err = e.readAll(ctx, func(ctx context.Context, s *sender) error {
		return s.listJobs(ctx, maxJobList, func(page []script.ListedJob) {
			mu.Lock()
			defer mu.Unlock()
			for _, j := range page {
				if j.Seen.After(seen[j.Name]) {
					seen[strings.Clone(j.Name)] = j.Seen // a substring would keep the whole page
				}
			}
		})
	})
	return seen, errs, err
}

// listJobs passes the node's list of jobs to take, page by page, up to a limit in bytes.
func (s *sender) listJobs(ctx context.Context, limit int, take func([]script.ListedJob)) error {
	key := s.engine.jobsKey()
	for after := (script.ListedJob{}); limit > 0; {
		command := newCommand(script.Jobs, key, key, after.Score, after.Name)
		r := &readRequest{request: request{command: command}, weight: heavyRead}
		reply, err := s.read(ctx, r)
		if err != nil {
			return err
		}
		page, more, err := script.ParseJobPage(reply)
		if err != nil {
			return err
		}
		if take(page); !more {
			return nil
		}
		last := page[len(page)-1]
		if last == after {
			return errors.New("answered nonsense: the same page of jobs again")
		}
		after = last
		for _, j := range page {
			limit -= len(j.Name) + jobOverhead
		}
	}
	return errJobListTooLong
}

// ReadJobs calls JobNames, and then reads the newest tick of each job. If a majority stops
// answering meanwhile, errs says so, and some jobs have only Name and Seen. A job whose record is
// damaged has only those too, but that is no error. The rest is as for ReadTicks.
func (e *Engine) ReadJobs(ctx context.Context) (jobs []JobSight, errs []NodeErr, err error) {
	seen, errs, err := e.JobNames(ctx)
	jobs = slices.Grow(jobs, len(seen))
	for name, at := range seen {
		jobs = append(jobs, JobSight{Name: name, Seen: at})
	}
	slices.SortFunc(jobs, func(a, b JobSight) int { return strings.Compare(a.Name, b.Name) })
	var next atomic.Int64
	var failed sync.Once
	var readers sync.WaitGroup
	for range min(len(jobs), jobReaders) {
		readers.Go(func() {
			for i := next.Add(1) - 1; i < int64(len(jobs)); i = next.Add(1) - 1 {
				history, jobErrs, jobErr := e.ReadTicks(ctx, jobs[i].Name, 1)
				jobs[i].JobHistory = history
				if jobErr != nil || e.Nodes()-countUnanswered(jobErrs) < e.Quorum() {
					failed.Do(func() { errs, err = jobErrs, jobErr })
					return
				}
			}
		})
	}
	readers.Wait()
	return jobs, errs, err
}

// countUnanswered returns how many of the nodes did not reply at all.
func countUnanswered(errs []NodeErr) (n int) {
	for _, e := range errs {
		_, damaged := errors.AsType[damagedRecord](e.Err)
		if !damaged && !redisnode.IsErrorReply(e.Err) {
			n++
		}
	}
	return n
}

// A damagedRecord is the error for a reply about one job that cannot be parsed.
type damagedRecord struct{ error }
