package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/errtext"
)

const (
	// warnInterval is the time between two warnings about a source that fails.
	warnInterval = time.Minute
	// maxLoggedRows is how many invalid rows are logged from one load to the next. One mistake in
	// the application can make all rows invalid.
	maxLoggedRows = 20
)

// health logs and remembers what is wrong with the source and its rows.
type health struct {
	log *slog.Logger
	now func() time.Time

	mu                 sync.Mutex // guards the fields below
	rows               int
	loadedAt           time.Time
	loadErr, lookupErr error // of the last call of each kind
	downErr            error // lookupErr, unless one row may have caused it
	failingSince       time.Time
	warnedAt           time.Time
	warned             bool                  // a failure was logged, and its end was not
	invalid            map[string]InvalidRow // by name
	listed             []InvalidRow          // invalid, sorted; nil after a change
	newlyInvalid       int                   // since the last load
}

// loadEnded records the result of a load.
func (h *health) loadEnded(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := h.now()
	if h.failure() == nil {
		h.failingSince = now
	}
	h.loadErr = err
	if err == nil {
		if more := h.newlyInvalid - maxLoggedRows; more > 0 {
			h.log.Warn("schedule: more rows of the source are invalid; see the status page", "rows", more)
		}
		h.loadedAt = now
		h.newlyInvalid = 0
	}
	h.logCall(now, err)
}

// lookupEnded records the result of a lookup.
func (h *health) lookupEnded(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := h.now()
	if h.failure() == nil {
		h.failingSince = now
	}
	h.downErr = nil
	if h.lookupErr != nil || errors.Is(err, context.DeadlineExceeded) {
		h.downErr = err
	}
	h.lookupErr = err
	h.logCall(now, err)
}

// logCall logs a failure once in each warnInterval, and its end. h.mu must be held.
func (h *health) logCall(now time.Time, err error) {
	switch {
	case err != nil && now.Sub(h.warnedAt) >= warnInterval:
		attrs := []any{"error", err, "since", h.failingSince.UTC()}
		if p, ok := errors.AsType[panicError](err); ok {
			attrs = append(attrs, "stack", string(p.stack))
		}
		h.log.Warn("schedule: cannot read the source, so its jobs may not run on this replica;"+
			" check the database and the query", attrs...)
		h.warned = true
		h.warnedAt = now
	case h.warned && h.failure() == nil:
		h.log.Info("schedule: the source answers again")
		h.warned = false
	}
}

func (h *health) failure() error { return cmp.Or(h.loadErr, h.lookupErr) }

// outage returns the error of the last lookup if it has timed out, or is not the first to fail.
func (h *health) outage() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.downErr
}

// asReason puts joined errors on one line, without the words that start each of them.
var asReason = strings.NewReplacer("\n", "; ", redlock.ErrInvalid.Error()+": ", "")

// rowChanged adds to the number of rows, and records why a row is invalid, or with nil that it is
// not. Each reason is logged once.
func (h *health) rowChanged(name string, added int, tags []string, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.rows += added
	last, wasInvalid := h.invalid[name]
	if err == nil {
		if wasInvalid {
			delete(h.invalid, name)
			h.listed = nil
		}
		return
	}
	text := asReason.Replace(err.Error())
	reason := errtext.Short(errors.New(errtext.OnlyHosts(text))).Error()
	h.invalid[name] = InvalidRow{Name: shortName(name), Reason: reason, Tags: tags}
	h.listed = nil
	if reason == last.Reason {
		return
	}
	h.newlyInvalid++
	if h.newlyInvalid <= maxLoggedRows {
		h.log.Warn("schedule: a row of the source is invalid and does not run; fix or delete it",
			"job", safetext.Text(shortName(name)), "error", errtext.Short(errors.New(text)).Error())
	}
}

// shortName truncates a name that is too long to be valid.
func shortName(name string) string {
	if len(name) <= redlock.MaxNameLen {
		return name
	}
	return fmt.Sprintf("%.60s... (%d bytes)", name, len(name))
}

func (h *health) status() Status {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.listed == nil {
		for _, name := range slices.Sorted(maps.Keys(h.invalid)) {
			h.listed = append(h.listed, h.invalid[name])
		}
	}
	status := Status{LoadedAt: h.loadedAt, Rows: h.rows, InvalidCount: len(h.invalid),
		Invalid: h.listed}
	if err := h.failure(); err != nil {
		status.Error = errtext.OnlyHosts(err.Error())
		status.FailingSince = h.failingSince
	}
	return status
}
