package status

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/quorum"
)

// readAtOnce is how many histories are asked for together. The engine sends them in small batches,
// so this only has to keep those batches full.
const readAtOnce = 128

// records are what the nodes have said of some jobs. They are replaced, never changed.
type records struct {
	jobs   map[string]*record
	at     time.Time // of the last reading that a majority answered in full; zero: none
	failed bool      // the last reading was not one of those
}

// A record is what the nodes have said of one job.
type record struct {
	quorum.JobHistory
	succeeded time.Time // the end of its last good run, even if the nodes have dropped that since
	overlaps  bool      // runs take no run lock and record their ends, so one without an end is unfinished
	read      bool      // a majority has answered, at some time
}

// readRecords reads the histories of jobs. old is the reading before.
func (s *source) readRecords(all []string, old records) records {
	fresh := records{jobs: make(map[string]*record), at: s.Now()}
	for names := range slices.Chunk(all, readAtOnce) {
		var reading sync.WaitGroup
		answered := make([]bool, len(names))
		for i, name := range names {
			r := &record{}
			if before := old.jobs[name]; before != nil {
				*r = *before
			}
			fresh.jobs[name] = r
			reading.Go(func() { answered[i] = s.readRecord(context.Background(), name, r) })
		}
		reading.Wait()
		fresh.failed = fresh.failed || slices.Contains(answered, false)
	}
	if fresh.failed {
		fresh.at = old.at
	}
	return fresh
}

// readRecord updates the record of one job, and reports whether a majority answered.
func (s *source) readRecord(ctx context.Context, name string, r *record) bool {
	h, errs, err := s.Engine.ReadStatus(ctx, name)
	answered := s.answered(errs, err)
	if slices.ContainsFunc(h.Ticks, hasNoEnd) {
		setup, here := s.Job(name)
		r.overlaps = !here || setup.Overlaps && setup.History > 0 // only jobs with a history are listed
	}
	r.update(h, answered)
	return answered
}

// answered reports whether a majority has answered a question.
func (s *source) answered(errs []quorum.NodeErr, err error) bool {
	return err == nil && s.Engine.Nodes()-len(errs) >= s.Engine.Quorum()
}

// update takes in a history. What a minority says is only added to what was known: the end of a run
// on one node is proof, but silence is not, and an alarm must not end because nodes have failed.
func (r *record) update(h quorum.JobHistory, majority bool) {
	if majority || !r.read {
		h.Ticks = append(h.Ticks, r.forgotten(h)...)
		r.JobHistory, r.read = h, majority
	} else {
		ends := slices.DeleteFunc(h.Ticks, func(t quorum.TickFate) bool { return !hasEnded(t) })
		all := append(ends, r.Ticks...)
		slices.SortStableFunc(all, func(a, b quorum.TickFate) int { return b.At.Compare(a.At) })
		all = slices.CompactFunc(all, func(a, b quorum.TickFate) bool { return a.At.Equal(b.At) })
		r.Ticks = all[:min(len(all), max(len(r.Ticks), quorum.MostTicks))]
	}
	for _, t := range r.Ticks {
		if end := endOf(t); t.Fate == quorum.FateDone && end.After(r.succeeded) {
			r.succeeded = end
		}
	}
}

// forgotten returns the failures that were known if the nodes now have no tick at all, as after they
// restarted empty. That is no reason for an alarm to end.
func (r *record) forgotten(h quorum.JobHistory) []quorum.TickFate {
	if len(h.Ticks) > 0 {
		return nil
	}
	return r.failures()
}
