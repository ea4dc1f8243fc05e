package member

import (
	"time"

	"golang.org/x/time/rate"
)

// A node's health may change reportBurst times before it is reported only once per reportInterval.
const (
	reportBurst    = 10
	reportInterval = 10 * time.Second
)

// healthReports passes a node's failures and recoveries to Settings.OnHealthChange, which logs
// them. A node that passes each probe and fails each request would flood that log. Its changes are
// held back and dropped in pairs, so the reports still alternate and end with the true state.
//
// The fields after limit are guarded by member.mu.
type healthReports struct {
	m     *member
	limit *rate.Limiter

	held  []error     // at most the last two changes
	timer *time.Timer // calls flush; nil while changes are reported at once
}

// healthChanged reports that the node has started to fail, or has recovered if err is nil. No mutex
// may be held.
func (m *member) healthChanged(err error) {
	report := m.settings.OnHealthChange
	if report == nil {
		return
	}
	held := m.reports.holdIfFrequent(err)
	if !held {
		report(m.index, err)
	}
}

// holdIfFrequent reports whether it has kept the change for later. In-memory nodes fail only when a
// test says so, and that test may count the changes.
func (r *healthReports) holdIfFrequent(change error) bool {
	r.m.mu.Lock()
	defer r.m.mu.Unlock()
	if r.timer == nil {
		if !r.m.HasConnections() || r.m.closed || r.limit.Allow() {
			return false
		}
		r.timer = time.AfterFunc(r.limit.Reserve().Delay(), r.flush)
	}
	if len(r.held) == 2 {
		r.held = nil
	}
	r.held = append(r.held, change)
	return true
}

// flush reports the held changes. Those that happen meanwhile wait for the next flush.
func (r *healthReports) flush() {
	m := r.m
	m.mu.Lock()
	changes := r.held
	r.held = nil
	m.mu.Unlock()
	for _, change := range changes {
		m.settings.OnHealthChange(m.index, change)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	r.timer = nil
	if len(r.held) > 0 && !m.closed {
		r.timer = time.AfterFunc(r.limit.Reserve().Delay(), r.flush)
	}
}
