package jobstore

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/nodes/member"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A listing is a job's entry in the lists of all nodes.
type listing struct {
	seen  int64    // the latest announcement, in ms
	nodes vote.Set // that list the job
}

// CopyJobList adds to the given nodes the jobs that only other nodes list. An entry keeps the time
// of its last announcement, so it expires as it would have. CopyJobList returns the given nodes
// that now have every job that a majority of the nodes knows. It blocks as JobNames does, and then
// for the writes.
func (s *Store) CopyJobList(ctx context.Context, to vote.Set) (complete vote.Set) {
	jobs, errs, err := s.readListings(ctx)
	if err != nil || s.nodes.Len()-len(errs) < s.nodes.Quorum() {
		return 0
	}
	for _, failed := range errs {
		to &^= 1 << failed.Node
	}
	for node := range s.nodes.Len() {
		if to.Has(node) && s.addListings(ctx, node, jobs) == nil {
			complete |= 1 << node
		}
	}
	return complete
}

// readListings reads the job list of every node.
func (s *Store) readListings(ctx context.Context) (map[string]listing, []NodeErr, error) {
	jobs := make(map[string]listing)
	var mu sync.Mutex // guards jobs
	errs, err := s.all(ctx, func(ctx context.Context, node int) error {
		return s.readList(ctx, node, s.commands.ListJobs, func(page []jobscript.ListedJob) {
			mu.Lock()
			defer mu.Unlock()
			for _, j := range page {
				l := jobs[j.Name]
				l.seen = max(l.seen, j.Seen.UnixMilli())
				l.nodes |= 1 << node
				jobs[strings.Clone(j.Name)] = l // do not retain the whole page
			}
		})
	})
	return jobs, errs, err
}

// addListings writes the jobs that a node does not list.
func (s *Store) addListings(ctx context.Context, node int, jobs map[string]listing) error {
	var lacking []string
	for name, l := range jobs {
		if !l.nodes.Has(node) {
			lacking = append(lacking, name)
		}
	}
	for names := range slices.Chunk(lacking, maxControlsPerWrite) {
		write := s.commands.AddJobs(names, func(name string) int64 { return jobs[name].seen })
		if _, err := s.control(ctx, node, write, member.Light); err != nil {
			return err
		}
	}
	return nil
}
