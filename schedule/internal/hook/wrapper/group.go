package wrapper

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/schedule/internal/hook/locker"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/ticklog"
)

// A Group has the schedulers of one Locker, so that the status page survives a reload. Its methods
// may be called concurrently.
type Group struct {
	config  *locker.Config
	adviser *ticklog.Adviser

	mu         sync.Mutex         // guards the fields below
	schedulers []*lockedScheduler // newest first; replaced, never modified
	location   *time.Location     // of the newest; nil before the first
	startedAt  clock.Reading      // the first Start; zero before it
}

// NewGroup returns a Group without schedulers.
func NewGroup(config *locker.Config) *Group {
	return &Group{config: config, adviser: ticklog.NewAdviser(config.Access.Logger)}
}

func (g *Group) add(s *lockedScheduler) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.schedulers = append([]*lockedScheduler{s}, g.schedulers...)
	g.location = s.traits.Location
}

func (g *Group) remove(s *lockedScheduler) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.schedulers = slices.DeleteFunc(slices.Clone(g.schedulers),
		func(other *lockedScheduler) bool { return other == s })
}

func (g *Group) all() []*lockedScheduler {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.schedulers
}

func (g *Group) noteStart() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.startedAt = cmp.Or(g.startedAt, g.config.Access.Clock.Now())
}

// Now implements inspect.View.
func (g *Group) Now() time.Time {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.config.NodeClock.Now().In(cmp.Or(g.location, time.UTC))
}

// Uptime implements inspect.View.
func (g *Group) Uptime() time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.startedAt.IsZero() {
		return 0
	}
	return g.config.Access.Clock.Now().Since(g.startedAt)
}

// State implements inspect.View. A scheduler stays started after StopJobs, because a failed
// liveness probe would restart the process and undo that call.
func (g *Group) State() (started, shutDown bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	shutDown = g.location != nil
	for _, s := range g.schedulers {
		if s.ctx.Err() == nil {
			shutDown = false
			started = started || s.wasStarted.Load()
		}
	}
	return started || shutDown, shutDown
}
