package recovery

import (
	"slices"
	"testing"
	"time"
)

// A presentHost is the Host of a job that has not been removed.
type presentHost struct{ Host }

func (presentHost) Removed() bool { return false }

// A Scheduler lists a new job a moment before it calls Add, and a review can come in between.
func TestReviewLeavesANewJobToAdd(t *testing.T) {
	t.Parallel()
	s := new(Scanner)
	j := &Job{Host: presentHost{}, Scanner: s, memory: new(memory)}
	nextReview := time.Now()
	fillAgenda([]*Job{j}, nextReview)
	if got := s.agenda.until(nextReview); len(got) != 0 {
		t.Errorf("got %d jobs on the agenda before Add, want none", len(got))
	}
	s.Add(j)
	if got := s.agenda.until(nextReview); !slices.Equal(got, []*Job{j}) {
		t.Errorf("got %d jobs on the agenda after Add, want the new job", len(got))
	}
}
