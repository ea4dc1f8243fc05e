package claim

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/jobstore"
)

// A Recorder writes a job's history to the nodes: the job's schedule and, through a Grant, the
// results of the job's runs. For a job that keeps no history, the Recorder writes only the
// schedule; pass 0 as the argument history of NewRecorder.
type Recorder struct {
	store   *jobstore.Store
	job     string
	stored  jobscript.StoredSchedule // the schedule as the nodes store it
	results bool                     // the job keeps a history
}

const (
	// DefaultHistory is the number of ticks that the nodes keep of a job without WithHistory.
	DefaultHistory = 20
	// minHistory is the number of ticks that the nodes always keep, because claims need them.
	minHistory = 8
	// minRetention is the time that the stored ticks of a frequent job should span. NewRecorder
	// raises the number of stored ticks to fit, but not beyond ledger.MaxTicks. A scan needs this
	// time to find a missed tick. Once the nodes have pruned a later tick, a scan can no longer
	// detect that the earlier tick was missed.
	minRetention = 20 * time.Second
)

// NewRecorder returns a Recorder for a job. The argument history is the minimum number of ticks
// that the nodes keep. If the job's interval is short, the nodes keep more; see minRetention. Pass
// an interval of 0 if the interval is unknown. The argument description describes the job's
// schedule.
func NewRecorder(
	store *jobstore.Store, job, description string, history int, interval, grace time.Duration,
) *Recorder {
	results := history > 0
	if results && interval > 0 {
		history = max(history, int(min(minRetention/interval, ledger.MaxTicks)))
	}
	return &Recorder{store: store, job: job, results: results, stored: jobscript.StoredSchedule{
		Keep: max(history, minHistory), Grace: grace, Description: spec.Shorten(description)}}
}

// SetZones adds the job's time zones to the stored schedule; see spec.Spec.Zones. Call it before
// any other method.
func (r *Recorder) SetZones(zones string) { r.stored.Zones = zones }

// SetExactlyOnce adds to the stored schedule that the job has a checkpoint. Call it before the
// first write.
func (r *Recorder) SetExactlyOnce() { r.stored.ExactlyOnce = true }

// KeepsResults reports whether the results of runs are stored. A nil Recorder stores none.
func (r *Recorder) KeepsResults() bool { return r != nil && r.results }

// Description returns the description of the schedule as the nodes store it.
func (r *Recorder) Description() string { return r.stored.Description }

// History returns how many ticks the nodes keep.
func (r *Recorder) History() int { return r.stored.Keep }

// Announce sends the job's schedule to the nodes. It does not block. The caller need not set w.Job,
// w.Schedule or w.Unlisted, because Announce fills in these fields.
func (r *Recorder) Announce(w jobstore.Announcement) (sent <-chan struct{}) {
	w.Job = r.job
	w.Schedule = r.stored
	w.Unlisted = !r.results
	return r.store.Announce(w)
}

// CopyResults sends each run result that some node lacks to all nodes. It does not block.
//
// CopyResults acts only while nodes are being added; see member.Group.Joining. During that change,
// some replicas still have the previous list of nodes, and store no results on the added nodes.
func (r *Recorder) CopyResults(read ledger.Snapshot) {
	if !r.KeepsResults() || r.store.Nodes().Joining() == 0 {
		return
	}
	for at, result := range read.LackingResults() {
		r.store.WriteResult(
			jobstore.Result{Job: r.job, Schedule: r.stored, Tick: at, Result: result})
	}
}
