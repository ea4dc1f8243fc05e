package ticksim

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"
)

// A heldTerm is a context from Elector.Term, as a long task holds it.
type heldTerm struct {
	leader *candidate
	ctx    context.Context
	cancel context.CancelFunc
}

// checkTerm checks that the previous leader's term has ended, if this replica leads.
func (c *candidate) checkTerm() {
	cl := c.cluster
	cl.mu.Lock()
	defer cl.mu.Unlock()
	ctx, cancel := c.elector.Term(context.Background())
	if ctx.Err() != nil {
		cancel()
		return
	}
	previous := cl.term
	cl.term = heldTerm{c, ctx, cancel}
	if previous.leader == nil {
		return
	}
	defer previous.cancel()
	if previous.leader != c && previous.ctx.Err() == nil {
		cl.errs = append(cl.errs, fmt.Sprintf("%s leads at %s, and the Term of %s has not ended",
			c.name, time.Now().UTC().Format(time.TimeOnly), previous.leader.name))
	}
}

// blockLog makes the replica's log block for d, as a full pipe does.
func (c *candidate) blockLog(d time.Duration) {
	c.cluster.trace.Printf(c.name, "fault: the log blocks for %v", d)
	c.logBlockedUntil.Store(time.Now().Add(d).UnixNano())
}

// A blockingLog holds up each line until a time, in Unix ns. Lines about ticks pass, because
// package ticklog writes them under a mutex, and a wait for a mutex would stop virtual time.
type blockingLog struct {
	slog.Handler
	until *atomic.Int64
}

func (l blockingLog) Handle(ctx context.Context, r slog.Record) error {
	if !strings.HasPrefix(r.Message, "schedule: tick") {
		time.Sleep(time.Until(time.Unix(0, l.until.Load())))
	}
	return l.Handler.Handle(ctx, r)
}

func (l blockingLog) WithAttrs(attrs []slog.Attr) slog.Handler {
	return blockingLog{l.Handler.WithAttrs(attrs), l.until}
}
