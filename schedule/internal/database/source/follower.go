package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/schedule/internal/errtext"
)

const (
	// Validity is how long after the start of a lookup its rows may be claimed, and therefore also
	// the timeout of a lookup. It leaves a second for the commit: a run starts within 10 s.
	Validity = 9 * time.Second
	// loadTimeout limits a load, which may return very many rows.
	loadTimeout = time.Minute
	// loadPause is the shortest time between two loads.
	loadPause = time.Second
	// retryInterval is the longest time until a failed call or write is repeated.
	retryInterval = 5 * time.Second
	// slowFailure is how long a failed lookup may have taken if it is repeated in parts. Ticks keep
	// their slots while they wait.
	slowFailure = time.Second
	// maxNames is how many names one lookup has at most. SQL drivers limit the number of parameters.
	maxNames = 500
	// gatherTime lets the ticks of one scheduled time share a lookup.
	gatherTime = time.Millisecond
)

// Config configures a Follower of rows of type R.
type Config[R any] struct {
	Read   func(ctx context.Context, names ...string) ([]R, error)
	Every  time.Duration // from the end of a load to the start of the next
	Host   Host[R]
	Now    func() time.Time // by the nodes' clocks
	Logger *slog.Logger
}

// A Follower reads the rows of a source, and applies them to its Host. Its methods may be called
// concurrently.
type Follower[R any] struct {
	config  Config[R]
	table   table[R]
	health  *health
	audit   *audit
	calls   atomic.Uint64 // the number of the last call that has started
	refresh signal
	lookups queue[func(validUntil time.Time, err error)]

	nextProbe time.Time // only serveLookups uses it
}

// NewFollower returns a Follower without rows. It starts no goroutine.
func NewFollower[R any](config Config[R]) *Follower[R] {
	h := &health{log: config.Logger, now: config.Now,
		invalid: make(map[string]InvalidRow)}
	a := newAudit(config.Logger, config.Now)
	f := &Follower[R]{config: config, health: h, audit: a, refresh: make(signal, 1),
		table: table[R]{host: config.Host, health: h, audit: a, entries: make(map[string]entry)}}
	f.lookups.added = make(signal, 1)
	return f
}

// Run makes loads and lookups until ctx ends. It does not wait for a call that ignores its context.
func (f *Follower[R]) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { f.serveLookups(ctx) })
	var pace pacer
	for refreshed := false; ctx.Err() == nil; {
		began := time.Now()
		wait := f.config.Every
		pause := loadPause
		if err := f.Load(ctx); err != nil {
			wait = min(wait, retryInterval)
		} else if refreshed {
			pause = pace.pause(time.Now(), time.Since(began), wait)
		}
		regular := time.Now().Add(wait)
		clock.Sleep(ctx, pause)
		if wait > pause {
			f.refresh.await(ctx, time.After(wait-pause))
		}
		refreshed = time.Now().Before(regular)
	}
}

// Load reads and applies all rows.
func (f *Follower[R]) Load(ctx context.Context) error {
	f.refresh.clear()
	err := f.read(ctx, loadTimeout, nil)
	if err == nil {
		f.config.Host.Loaded()
		f.audit.loadEnded(f.health.status().Rows)
		f.verifySuspects(ctx)
	}
	return err
}

// verifySuspects looks up the rows on which lookups and loads have disagreed. It applies nothing.
func (f *Follower[R]) verifySuspects(ctx context.Context) {
	names, found := f.audit.toVerify(), make(map[string]uint64)
	if len(names) > 0 {
		rows, err := f.call(ctx, Validity, slices.Clone(names))
		if err != nil {
			return
		}
		for _, row := range rows {
			name := f.config.Host.Name(row)
			if _, wanted := slices.BinarySearch(names, name); wanted {
				found[name] += f.config.Host.Digest(row) // a duplicate differs too
			}
		}
	}
	f.audit.verified(names, found)
}

// LoadSoon brings the next load forward. It does not block.
func (f *Follower[R]) LoadSoon() { f.refresh.send() }

// Status returns the state of the source. It does not wait for a call.
func (f *Follower[R]) Status() Status {
	status := f.health.status()
	status.Enabled = true
	status.Findings = f.audit.status()
	return status
}

// Ask looks a row up, in a call that starts after now. It does not block. Once the row is applied
// or the call has failed, answer is called, unless Run ends first. answer must not block.
func (f *Follower[R]) Ask(name string, answer func(validUntil time.Time, err error)) {
	f.lookups.add(name, answer)
}

// errNoAnswer is the error of a caller who cannot wait for the end of a lookup.
var errNoAnswer = errors.New("the source has not answered in time")

// An OutagePolicy says what Await does while the source seems to be down.
type OutagePolicy int

const (
	// WaitInOutage waits for the answer as usual.
	WaitInOutage OutagePolicy = iota
	// FailInOutage fails at once. The lookup still takes place, and may end the outage.
	FailInOutage
)

// Await is like Ask, but blocks until the answer or until ctx ends.
func (f *Follower[R]) Await(
	ctx context.Context, name string, policy OutagePolicy,
) (time.Time, error) {
	var validUntil time.Time
	done := make(chan error, 1)
	f.Ask(name, func(until time.Time, err error) { validUntil = until; done <- err })
	if err := f.health.outage(); err != nil && policy == FailInOutage {
		return time.Time{}, err
	}
	select {
	case err := <-done:
		return validUntil, err
	case <-ctx.Done():
		return time.Time{}, fmt.Errorf("%w: %w", errNoAnswer, ctx.Err())
	}
}

// serveLookups makes one lookup at a time until ctx ends. After a failure it repeats the lookup of
// one row, so that the status does not show the failure until the next tick.
func (f *Follower[R]) serveLookups(ctx context.Context) {
	var retry <-chan time.Time
	var failed string
	for f.lookups.added.await(ctx, retry) && clock.Sleep(ctx, gatherTime) {
		names, waiters := f.lookups.take()
		if len(names) == 0 && failed != "" {
			names = []string{failed}
		}
		answer := func(names []string, validUntil time.Time, err error) {
			for _, name := range names {
				for _, waiter := range waiters[name] {
					waiter(validUntil, err)
				}
			}
		}
		var err error
		for batch := range slices.Chunk(names, maxNames) {
			if err == nil {
				err = f.lookUp(ctx, batch, answer)
			} else { // after a failure, the others need not wait for their own
				answer(batch, time.Time{}, err)
			}
			if err == nil {
				retry = nil
				failed = ""
				continue
			}
			failed = cmp.Or(f.table.firstRow(batch), failed)
			if failed != "" {
				retry = time.After(retryInterval)
			}
		}
	}
}

// lookUp reads the named rows, and passes each name to answer once. If the source fails for only
// some of the rows, lookUp finds them by bisection and returns nil.
func (f *Follower[R]) lookUp(
	ctx context.Context, names []string, answer func([]string, time.Time, error),
) error {
	began := time.Now()
	err := f.read(ctx, Validity, names)
	worthBisecting := err != nil && len(names) != 1 && time.Since(began) <= slowFailure
	if !worthBisecting || !f.probe(ctx, names) {
		answer(names, began.Add(Validity), err)
		return err
	}
	_ = f.lookUp(ctx, names[:len(names)/2], answer) // answer gets the errors
	_ = f.lookUp(ctx, names[len(names)/2:], answer)
	f.health.lookupEnded(nil) // otherwise Await would fail fast for the other rows
	return nil
}

// probe reports whether the source answers for one of two rows. While the source is down, that
// costs two calls in each retryInterval.
func (f *Follower[R]) probe(ctx context.Context, names []string) bool {
	if time.Now().Before(f.nextProbe) {
		return false
	}
	i := rand.N(len(names) - 1)
	if f.read(ctx, Validity, names[i:i+1]) == nil || f.read(ctx, Validity, names[i+1:i+2]) == nil {
		return true
	}
	f.nextProbe = time.Now().Add(retryInterval)
	return false
}

// read reads and applies the named rows, or all rows if names is nil.
func (f *Follower[R]) read(ctx context.Context, timeout time.Duration, names []string) error {
	call := f.calls.Add(1)
	rows, err := f.call(ctx, timeout, slices.Clone(names))
	if err == nil {
		f.table.apply(ctx, call, names, rows)
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	switch {
	case names == nil:
		f.health.loadEnded(err)
	case err != nil && f.table.firstRow(names) == "":
		// An operator can ask for any name. A source that rejects a mistyped one has not failed.
	default:
		f.health.lookupEnded(err)
	}
	return err
}

// A panicError is the error of a call that has panicked.
type panicError struct {
	error
	stack []byte
}

// call calls the application's function in a goroutine of its own, which may panic, exit or hang.
func (f *Follower[R]) call(
	ctx context.Context, timeout time.Duration, names []string,
) ([]R, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var rows []R
	done := make(chan error, 1)
	go func() {
		err := errors.New("the source called runtime.Goexit")
		defer func() {
			if v := recover(); v != nil {
				err = fmt.Errorf("the source panicked: %v", v)
				err = panicError{errtext.Short(err), debug.Stack()}
			}
			done <- err
		}()
		rows, err = f.config.Read(ctx, names...)
		if err != nil { // Errorf also survives a nil pointer whose Error method panics
			_ = errors.Is(err, context.Canceled) // other methods must panic here, not later
			err = errtext.Short(fmt.Errorf("the source failed: %w", err))
		}
	}()
	select {
	case err := <-done:
		if err == nil || ctx.Err() == nil {
			return rows, err
		}
	case <-ctx.Done():
	}
	return nil, fmt.Errorf("the source did not answer within %v: %w", timeout, ctx.Err())
}
