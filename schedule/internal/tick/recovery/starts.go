package recovery

import (
	"maps"
	"slices"
	"sync"
)

// countedTicks is the number of a job's ticks for which a replica remembers the attempt number. A
// further attempt starts within seconds, so usually only the newest tick's number is needed.
const countedTicks = 8

// A lastStart is what a replica knows of a tick's newest attempt.
type lastStart struct {
	attempt int  // 0 if it knows of none
	closed  bool // the attempt has finished, or was reported
}

// startCounts holds how often a job's newest ticks have started. It keeps closed ticks too. After
// the nodes have lost data, a closed tick can look unfinished, and would otherwise start again.
type startCounts struct {
	mu   sync.Mutex // guards byID
	byID map[int64]lastStart
}

// raise records that this replica runs an attempt, or has found it on the nodes without a result.
func (s *startCounts) raise(id int64, attempt int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byID == nil {
		s.byID = make(map[int64]lastStart)
	}
	last, known := s.byID[id]
	if !known && len(s.byID) == countedTicks {
		delete(s.byID, slices.Min(slices.Collect(maps.Keys(s.byID))))
	}
	s.byID[id] = lastStart{attempt: max(last.attempt, attempt)}
}

// close records that a counted tick needs no further attempt.
func (s *startCounts) close(id int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if last, known := s.byID[id]; known {
		s.byID[id] = lastStart{attempt: last.attempt, closed: true}
	}
}

func (s *startCounts) of(id int64) lastStart {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.byID[id]
}
