package inspect

import (
	"context"
	"maps"
	"slices"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
)

// RefreshJob is like RefreshLocal for one of this replica's jobs, and leaves the others as they
// are. It blocks for at most shortWait. If it reports false, the caller must read all jobs:
//
//   - The replica lacks the job, or has so few jobs that one command reads them all.
//   - Another job was read within cacheTTL. So no number of requests causes more reads than that.
//   - No majority has answered in time.
func (c *Cache) RefreshJob(ctx context.Context, name string) (current bool) {
	names := c.replica.LocalNames()
	if len(names) <= jobscript.MaxJobsPerRead || !slices.Contains(names, name) {
		return false
	}
	read := c.jobRefresh.start(func() { c.readJob(name) })
	finished := await(ctx, read, unresponsiveAfter)
	if !finished && c.hasQuorum() {
		finished = await(ctx, read, shortWait-unresponsiveAfter)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return finished && c.lastJob == name
}

// readJob checks the nodes, and replaces one history among those of this replica's jobs.
func (c *Cache) readJob(name string) {
	defer await(context.Background(), c.startChecks(), unresponsiveAfter)
	fresh := c.readHistories([]string{name}, c.Local())
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastJob = ""
	if fresh.Failed {
		return
	}
	history := fresh.Jobs[name]
	maps.Copy(fresh.Jobs, c.local.Jobs) // which is immutable
	fresh.Jobs[name] = history
	c.local.Jobs = fresh.Jobs
	c.lastJob = name
}
