package bulk

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/errtext"
)

// MaxBatches is how many batches a replica remembers.
const MaxBatches = 3

// A Batch is the reruns of one incident. They outlast the request that started them.
type Batch struct {
	Selection
	Ticks   []Tick
	LeftOut []string // describes the other ticks of the incident

	ctx  context.Context // ends when the batch is stopped or finished
	stop context.CancelFunc

	*account // shared with earlier batches of the incident
}

// Stop keeps a started batch from starting further runs.
func (b *Batch) Stop() { b.stop() }

// IsActive reports whether b may start further runs. b may be nil.
func (b *Batch) IsActive() bool { return b != nil && b.ctx.Err() == nil }

// hasAll reports whether all the ticks are part of b.
func (b *Batch) hasAll(ticks []Tick) bool {
	own := make(map[TickKey]bool, len(b.Ticks))
	for _, t := range b.Ticks {
		own[t.Key()] = true
	}
	return !slices.ContainsFunc(ticks, func(t Tick) bool { return !own[t.Key()] })
}

// run reruns the ticks, and logs each that did not succeed.
func (b *Batch) run(client *redlock.Client, log *slog.Logger) {
	defer b.stop()
	if len(b.LeftOut) > 0 {
		log.Warn("status: the rerun of an incident leaves out ticks; the page lists them",
			"from", b.From, "to", b.To, "reason", strings.Join(b.LeftOut, " "))
	}
	succeeded := 0
	Rerun(b.ctx, client, b.Ticks, Parallel, func(r Result) {
		b.record(r)
		if r.Outcome == Done {
			succeeded++
		} else if r.NeedsAttention() {
			log.Warn("status: the rerun of an incident left a tick undone; check whether its work is"+
				" still needed", "job", safetext.Text(r.Job), "at", r.At, "outcome", string(r.Outcome),
				"error", errtext.Short(r.Reason))
		}
	})
	log.Info("status: the rerun of an incident has ended", "ticks", len(b.Ticks),
		"succeeded", succeeded)
}

// An account holds the result of each tick of a batch, because the jobs' histories move on.
type account struct {
	mu      sync.Mutex         // guards the fields below
	results map[TickKey]Result // without an Outcome while the tick is pending
	updated time.Time
}

// A TickKey identifies a Tick.
type TickKey struct {
	job string
	at  int64
}

// Key returns the tick's key.
func (t Tick) Key() TickKey { return TickKey{t.Job, t.At.UnixMilli()} }

// record stores a result, unless the account has that of a later run. A repeated confirmation can
// select ticks from histories that were read before their reruns.
func (a *account) record(r Result) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if key := r.Key(); r.Token >= a.results[key].Token {
		a.results[key] = r
		a.updated = time.Now()
	}
}

// Update takes over the successful reruns that the histories show, whoever requested them. It
// returns a copy of the results, and the time since the last call of record.
func (a *account) Update(ticks iter.Seq[Tick]) (map[TickKey]Result, time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for t := range ticks {
		if t.Rerun && t.Status == ledger.StatusDone && a.results[t.Key()].Outcome != "" {
			a.results[t.Key()] = Result{Tick: t, Outcome: Done}
		}
	}
	return maps.Clone(a.results), time.Since(a.updated)
}

// Batches holds a replica's latest batch for each of a few incidents. The zero value is empty.
type Batches struct {
	mu     sync.Mutex
	latest []*Batch // newest first; replaced, never modified
}

// List returns the batches, newest first. The caller must not modify the result.
func (all *Batches) List() []*Batch {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.latest
}

// Find returns the newest batch that may have ticks of s, or nil. An incident shrinks while its
// ticks are rerun.
func (all *Batches) Find(s Selection) *Batch {
	for _, b := range all.List() {
		if b.Overlaps(s) {
			return b
		}
	}
	return nil
}

// Start runs a batch in the background. A replica works on one batch at a time. A repeated request,
// as from a double click, changes nothing.
func (all *Batches) Start(client *redlock.Client, log *slog.Logger, b *Batch) error {
	s := b.Selection
	all.mu.Lock()
	defer all.mu.Unlock()
	if len(all.latest) > 0 && all.latest[0].IsActive() {
		if old := all.latest[0]; old.Overlaps(s) && old.hasAll(b.Ticks) {
			return nil
		}
		return errors.New("this replica is rerunning other ticks; wait for them, or stop them")
	}
	b.account = &account{results: make(map[TickKey]Result)}
	others := slices.Clone(all.latest)
	if i := slices.IndexFunc(others, func(old *Batch) bool { return old.Overlaps(s) }); i >= 0 {
		b.Selection = s.Union(others[i].Selection)
		b.account = others[i].account
		others = slices.Delete(others, i, i+1)
	}
	for _, t := range b.Ticks {
		b.record(Result{Tick: t})
	}
	b.ctx, b.stop = context.WithCancel(context.Background())
	all.latest = append([]*Batch{b}, others[:min(len(others), MaxBatches-1)]...)
	go b.run(client, log)
	return nil
}
