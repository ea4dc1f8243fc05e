package quorum

import "time"

// workerStays is how long a worker waits for its next batch. When a few replicas take
// turns at one lock, the next turn comes sooner than that.
const workerStays = 100 * time.Millisecond

// The workers are the goroutines that carry batches. They stay for a moment after their last one, because
// calls into go-redis are deep: growing the stack of a new goroutine each time took a sixth of the
// processor time of a single caller.
type workers struct {
	rested chan func() // to one that has nothing to carry
	over   <-chan struct{}
}

func newWorkers(over <-chan struct{}) workers { return workers{rested: make(chan func()), over: over} }

// carry has one of the workers call run, even after the engine was stopped. It does not block.
func (c *workers) carry(run func()) {
	select {
	case c.rested <- run:
	default:
		go c.work(run)
	}
}

func (c *workers) work(run func()) {
	stays := time.NewTimer(workerStays)
	defer stays.Stop()
	for {
		run()
		stays.Reset(workerStays)
		select {
		case run = <-c.rested:
		case <-stays.C:
			return
		case <-c.over:
			return
		}
	}
}
