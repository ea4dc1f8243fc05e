package once

import (
	"slices"
	"sync"
	"time"
)

const (
	// idlePoll is the time between two "idle loads", which load the checkpoint of a job that owes
	// nothing. These loads find an operator's edits of the checkpoint.
	idlePoll = 10 * time.Minute
	// groupSpacing is the time between the idle loads of two groups.
	groupSpacing = time.Second
)

// idleGroups divides the jobs of a replica into groups. The jobs of a group share one idle load.
// The groups wake one after another, because each job that is awake needs a goroutine.
type idleGroups struct {
	phase time.Duration // of the first group, so that replicas do not load together

	mu    sync.Mutex // guards sizes
	sizes []int
}

// join adds a job to the first group with room, and returns that group.
func (g *idleGroups) join() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	group := slices.IndexFunc(g.sizes, func(size int) bool { return size < maxBatch })
	if group < 0 {
		group = len(g.sizes)
		g.sizes = append(g.sizes, 0)
	}
	g.sizes[group]++
	return group
}

func (g *idleGroups) leave(group int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.sizes[group]--
}

// nextLoad returns the first time after now at which a group loads its checkpoints.
func (g *idleGroups) nextLoad(group int, now time.Time) time.Time {
	phase := g.phase + time.Duration(group)*groupSpacing
	return now.Add(-phase).Truncate(idlePoll).Add(idlePoll + phase)
}
