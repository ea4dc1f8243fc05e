package recovery

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/nodes/member"
	"github.com/quorumlock/quorumlock/internal/notify"
)

// restartCheckInterval is the time between two checks for a restarted node. A check sends nothing.
const restartCheckInterval = 5 * time.Second

// rowRefreshCost limits the refreshes of rows to 200 a second on average.
const rowRefreshCost = 5 * time.Millisecond

// A RowAnnouncer keeps the stored schedules of rows current. It announces a row only just after the
// row was read from the source. Otherwise a replica with an old copy of the row could replace a
// newer stored schedule.
type RowAnnouncer struct {
	wake chan struct{} // capacity 1

	mu     sync.Mutex // guards the fields below
	added  []*Job
	loaded bool
}

// NewRowAnnouncer returns a RowAnnouncer. It starts no goroutine.
func NewRowAnnouncer() *RowAnnouncer { return &RowAnnouncer{wake: make(chan struct{}, 1)} }

// Add queues the first announcement of a job. It does not block.
func (a *RowAnnouncer) Add(j *Job) { a.update(func() { a.added = append(a.added, j) }) }

// Loaded says that all rows have just been read, which allows refreshes. It does not block.
func (a *RowAnnouncer) Loaded() { a.update(func() { a.loaded = true }) }

func (a *RowAnnouncer) update(change func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	change()
	notify.Wake(a.wake)
}

// Run announces rows until ctx ends. It works through a list of all rows (rowRound), which can take
// several loads of the source. After each load, Run refreshes the next rows of that list: 200 rows
// for each second since the previous load. So the cost of a load does not grow with the table.
//
// If a node may have lost its data, Run calls loadSoon, and refreshes all rows after that load.
func (a *RowAnnouncer) Run(
	ctx context.Context, group *member.Group, rows func() []*Job, loadSoon func(),
) {
	restore := false
	nodes, check := make(datasets, group.Len()), time.NewTicker(restartCheckInterval)
	defer check.Stop()
	nodes.changed(group)
	round := rowRound{began: time.Now(), continued: time.Now(), renewed: time.Now()}
	for {
		select {
		case <-a.wake:
		case <-check.C:
			if nodes.changed(group) {
				restore = true
				loadSoon()
			}
		case <-ctx.Done():
			return
		}
		a.mu.Lock()
		added, loaded := a.added, a.loaded
		a.added = nil
		a.loaded = false
		a.mu.Unlock()
		announceAll(ctx, added, writeAlways)
		if !loaded {
			continue
		}
		if restore {
			restore = false
			announceAll(ctx, rows(), writeIfChanged)
			continue
		}
		jobs, mode := round.next(time.Now(), rows)
		announceAll(ctx, jobs, mode)
	}
}

// A rowRound spreads the announcements of all rows over several loads.
type rowRound struct {
	remaining []*Job
	mode      announceMode
	began     time.Time
	continued time.Time // the last call of next
	renewed   time.Time // when the last round of full announcements began
}

// next returns the jobs to announce now. It begins a new round only if one is due and the previous
// round has ended. A round through 20,000 rows takes 100 s, but a new round is due after at most
// 40 s. If the new round replaced the unfinished one, the last rows would never be announced.
func (r *rowRound) next(now time.Time, rows func() []*Job) ([]*Job, announceMode) {
	if len(r.remaining) == 0 && now.Sub(r.began) >= minRefreshInterval+rand.N(minRefreshInterval) {
		r.remaining = rows()
		r.began = now
		r.mode = writeIfChanged
		if now.Sub(r.renewed) >= minRenewInterval {
			r.renewed = now
			r.mode = writeAlways
		}
	}
	n := min(len(r.remaining), int(now.Sub(r.continued)/rowRefreshCost))
	jobs := r.remaining[:n]
	r.remaining = r.remaining[n:]
	r.continued = now
	if len(r.remaining) == 0 {
		r.remaining = nil // frees the list
	}
	return jobs, r.mode
}

// A datasetID identifies the data of one node. A flush changes neither runID nor replicationID, but
// it starts a new quarantine. So votesFrom, the end of the node's quarantine, reveals a flush.
type datasetID struct {
	runID, replicationID string
	votesFrom            int64
}

// datasets has the last dataset of each node, or zero if the node has not been reached.
type datasets []datasetID

// changed reports whether the client has seen a node with another dataset since the last call.
func (d datasets) changed(group *member.Group) (changed bool) {
	for i, last := range d {
		if r := group.CachedReport(i); r.Reachable {
			d[i] = datasetID{r.RunID, r.Identity, r.VotesFrom.UnixMilli()}
			changed = changed || d[i] != last
		}
	}
	return changed
}
