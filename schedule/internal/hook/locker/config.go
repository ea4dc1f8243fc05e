package locker

import (
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/nodes/backend"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/runs"
)

// Config holds what all schedulers of one schedule.Locker share.
type Config struct {
	Access   backend.Access
	Grace    time.Duration // 0 selects the default
	History  int           // how many ticks of a job the nodes keep at least
	Observer runs.Observer

	NodeClock *backend.NodeClock
	Running   *runs.Running // a run can outlast the Shutdown of its scheduler in a reload
	keeper    *runs.Keeper
}

// NewConfig returns the Config for a client and the options of a Locker.
func NewConfig(access backend.Access, grace time.Duration, observer runs.Observer) *Config {
	return &Config{Access: access, Grace: grace, History: claim.DefaultHistory, Observer: observer,
		NodeClock: backend.NewNodeClock(access), Running: new(runs.Running),
		keeper: runs.NewKeeper(access)}
}

// Now returns the time of this machine, which the user's scheduler follows.
func (c *Config) Now() time.Time { return c.Access.Clock.Now().Time() }
