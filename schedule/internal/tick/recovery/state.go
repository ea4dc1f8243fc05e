package recovery

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/internal/nodes/guard/dataset"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
)

// scanState is what one scan of a job passes on to the next. Only scans use it, so it has no lock.
type scanState struct {
	schedule string        // the description of the schedule that was last scanned
	added    clock.Reading // since when this replica has had that schedule
	defined  clock.Reading // like added, but by Job.Defined; zero once checkEdit is done

	nextScan    time.Time           // by the monotonic clock; zero before the first pass
	times       *spec.PastTimes     // cached scheduled times; may be nil between scans
	from        time.Time           // the newest scan counts the scheduled times after this one
	closedUntil time.Time           // no tick up to this time needs to be checked again
	open        []pastTick          // the ticks that the last scan left open
	suspects    map[int64]time.Time // by tick ID: since when the tick has appeared lost
	finishedAt  time.Time           // since when the schedule has ended and all ticks are closed
	sawData     time.Time           // see noteData
	keepSlot    bool                // Job.slot outlasts the current scan
	skimmed     span                // the ticks that skims closed before the first scan
	skim        skimState

	inheritedUntil   int64     // lineage.changed at the last scan without open former ticks, or -1
	closedBeforeEdit time.Time // the latest closedUntil of the earlier Jobs
	warnedUntil      time.Time // the newest removed tick that this replica has warned of
}

// shrink frees what an idle job does not need until its next scan, such as days of past times.
func (s *scanState) shrink() {
	if len(s.suspects) == 0 {
		s.suspects = nil
	}
	if len(s.open) == 0 && time.Until(s.nextScan) > maxRescanInterval {
		s.times = nil
	}
}

// noteData sets sawData, once, to the time of the first scan that finds most nodes with a dataset
// that began before the scan. sawRestart looks for restarts after that time.
func (s *scanState) noteData(r ledger.Snapshot, now time.Time) {
	if s.sawData.IsZero() && !r.RestartedSince(now.UnixMilli()) {
		s.sawData = now
	}
}

// sawRestart reports whether most nodes have restarted since a scan first found their data. If so,
// the nodes do not count as a first installation, even if they are empty.
func (s *scanState) sawRestart(r ledger.Snapshot) bool {
	return !s.sawData.IsZero() && r.RestartedSince(s.sawData.UnixMilli())
}

// wasOpen reports whether the last scan left the tick open.
func (s *scanState) wasOpen(id int64) bool {
	return slices.ContainsFunc(s.open, func(t pastTick) bool { return t.ID() == id })
}

// localClaims is what this replica knows from its own claims and runs. If most nodes lose their
// data, it is the only evidence that a tick may not have run.
type localClaims struct {
	mu sync.Mutex // guards the fields below

	claiming []int64 // the IDs of the ticks whose claims are in progress; see Job.Claiming

	// unresolved holds the IDs of these ticks:
	//   - ticks whose on-time claim ended undecided
	//   - ticks that were due just before this replica loaded their row
	//   - ticks that wait to run, or to be reported as missed
	//   - ticks whose run is unfinished and may be repeated
	//
	// It holds at most ledger.MaxTicks IDs. The span overflow covers any further ticks.
	unresolved map[int64]bool
	overflow   span

	// quarantined covers the job's first ticks on this replica, if their claims all failed because
	// the nodes were new and not voting yet. It stops growing once pastQuarantine is set.
	quarantined    span
	pastQuarantine bool
}

// A span is the time from one tick to another, inclusive. The zero value is empty.
type span struct{ first, last time.Time }

func (s span) covers(id int64) bool { return s.first.UnixMilli() <= id && id <= s.last.UnixMilli() }

// extend widens the span to a tick. Ticks come in any order: a scan adds the waiting tick of 03:00
// again after the claim of 03:30 has failed. If the span then ended at 03:00, a loss of data would
// leave the later ticks unreported.
func (s *span) extend(at time.Time) {
	if s.first.IsZero() || at.Before(s.first) {
		s.first = at
	}
	s.last = clock.Later(s.last, at)
}

// trackQuarantine adds a tick to l.quarantined if its claim, and every earlier claim, has failed
// because the nodes were new and not voting yet. Those ticks may be spared a report; see
// Job.isFirstInstallation. After any other result of a claim, no tick is added any more.
//
// Suppose that the nodes are down at 01:00 and in quarantine at 02:00. That is an outage, so
// neither tick is added, and both are reported. A step of the nodes' clocks causes a quarantine
// too, but the nodes are not new then. So a tick that fails in that quarantine is also reported.
func (l *localClaims) trackQuarantine(at time.Time, decided bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pastQuarantine = l.pastQuarantine || decided
	if l.pastQuarantine {
		return
	}
	wait, inQuarantine := errors.AsType[*dataset.WaitError](err)
	l.pastQuarantine = !inQuarantine || wait.Stepped
	if !l.pastQuarantine {
		l.quarantined.extend(at)
	}
}

// quarantinedTicks returns the ticks that were due here before the nodes first voted.
func (l *localClaims) quarantinedTicks() span {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.quarantined
}

func (l *localClaims) addClaim(id int64) (remove func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.claiming = append(l.claiming, id)
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		i := slices.Index(l.claiming, id)
		l.claiming = slices.Delete(l.claiming, i, i+1)
	}
}

func (l *localClaims) isClaiming(id int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Contains(l.claiming, id)
}

func (l *localClaims) addUnresolved(at time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.unresolved == nil {
		l.unresolved = make(map[int64]bool)
	}
	// Each scan adds the waiting ticks again. Those that the map has must not widen overflow.
	if len(l.unresolved) < ledger.MaxTicks || l.unresolved[at.UnixMilli()] {
		l.unresolved[at.UnixMilli()] = true
	} else {
		l.overflow.extend(at)
	}
}

func (l *localClaims) removeUnresolved(at time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.unresolved, at.UnixMilli())
}

func (l *localClaims) isUnresolved(id int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.unresolved[id] || l.overflow.covers(id)
}

// dropUntil drops the unresolved ticks up to the given time.
func (l *localClaims) dropUntil(at time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.overflow.last.After(at) {
		l.overflow = span{}
	}
	maps.DeleteFunc(l.unresolved, func(id int64, _ bool) bool { return id <= at.UnixMilli() })
}
