package jobstore

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/internal/nodes/member"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

const (
	// maxJobList limits the memory for one node's job names, in bytes, counting jobOverhead per
	// name. That allows over two million names of 45 bytes. It also stops a node from sending an
	// endless list.
	maxJobList  = 256 << 20
	jobOverhead = 64
)

var errJobListTooLong = fmt.Errorf("the list of jobs takes more than %d MiB: use fewer job names, "+
	"or WithHistory(0) for short-lived jobs", maxJobList>>20)

// A JobSummary is a job that the nodes know, with its newest tick.
type JobSummary struct {
	Name string
	Seen time.Time // when a replica last announced it
	ledger.JobHistory
}

// JobNames returns the jobs that the nodes know, and when each was last announced. It reads the
// list in pages, and misses no job that stays listed throughout. Each page blocks and fails as
// ReadTicks does. A job that only its pause keeps listed has the time of that record.
func (s *Store) JobNames(
	ctx context.Context,
) (seen map[string]time.Time, errs []NodeErr, err error) {
	seen = make(map[string]time.Time)
	var mu sync.Mutex // guards seen
	controls := make(ledger.Controls, s.nodes.Len())
	errs, err = s.all(ctx, func(ctx context.Context, node int) error {
		err := s.readList(ctx, node, s.commands.ListJobs, func(page []jobscript.ListedJob) {
			mu.Lock()
			defer mu.Unlock()
			keepNewest(seen, page)
		})
		if err != nil {
			return err
		}
		// Damaged control records must not hide the list.
		get := s.commands.GetControls(nil)
		if read, err := s.control(ctx, node, get, member.Heavy); err == nil {
			controls[node] = &read
		}
		return nil
	})
	for _, pause := range controls.ListedPauses() {
		if _, listed := seen[pause.Job]; !listed {
			seen[strings.Clone(pause.Job)] = time.UnixMilli(pause.Made()).UTC()
		}
	}
	return seen, errs, err
}

// keepNewest adds the entries of a page to seen, unless it has later times for them.
func keepNewest(seen map[string]time.Time, page []jobscript.ListedJob) {
	for _, j := range page {
		if j.Seen.After(seen[j.Name]) {
			seen[strings.Clone(j.Name)] = j.Seen // do not retain the whole page
		}
	}
}

// ReadJobs calls JobNames, and then reads the newest tick of each job. If a majority stops
// answering in the meantime, errs says so, and some jobs have only Name and Seen. A job with a
// damaged record also has only those fields, but causes no error. Otherwise ReadJobs behaves like
// ReadTicks.
func (s *Store) ReadJobs(ctx context.Context) (jobs []JobSummary, errs []NodeErr, err error) {
	return s.ReadJobsNamed(ctx, func(string) bool { return true })
}

// ReadJobsNamed is like ReadJobs, but the jobs that are not wanted have only Name and Seen.
func (s *Store) ReadJobsNamed(
	ctx context.Context, wanted func(name string) bool,
) (jobs []JobSummary, errs []NodeErr, err error) {
	seen, errs, err := s.JobNames(ctx)
	jobs = slices.Grow(jobs, len(seen))
	var names []string
	var indexes []int // of names in jobs
	for i, name := range slices.Sorted(maps.Keys(seen)) {
		jobs = append(jobs, JobSummary{Name: name, Seen: seen[name]})
		if wanted(name) {
			names = append(names, name)
			indexes = append(indexes, i)
		}
	}
	var failed sync.Once
	s.histories(ctx, names, 1, "", func(i int, read HistoryRead) (more bool) {
		jobs[indexes[i]].JobHistory = read.History
		if read.Err != nil || s.nodes.Len()-countUnanswered(read.Errs) < s.nodes.Quorum() {
			failed.Do(func() {
				errs = read.Errs
				err = read.Err
			})
			return false
		}
		return true
	})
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

// readList passes a node's list of jobs or elections to take, page by page, up to maxJobList.
func (s *Store) readList(
	ctx context.Context, node int, pageAfter func(jobscript.ListedJob) *script.Command,
	take func([]jobscript.ListedJob),
) error {
	limit := maxJobList
	for after := (jobscript.ListedJob{}); limit > 0; {
		reply, err := s.nodes.Read(ctx, node, pageAfter(after), member.Heavy)
		if err != nil {
			return err
		}
		page, more, err := jobscript.ParseJobPage(reply)
		if err != nil {
			return err
		}
		take(page)
		if !more {
			return nil
		}
		last := page[len(page)-1]
		if last == after {
			return errors.New("invalid reply: the same page of jobs again")
		}
		after = last
		for _, j := range page {
			limit -= len(j.Name) + jobOverhead
		}
	}
	return errJobListTooLong
}
