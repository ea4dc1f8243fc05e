package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// outage is how long a button stops a node or freezes a replica: long enough to press some more.
const outage = 10 * time.Second

// buttons make the trouble that the user asks for. All of it ends by itself.
type buttons struct {
	stage    *stage
	ctx      context.Context // ends with close
	cancel   context.CancelFunc
	underWay sync.WaitGroup

	mu     sync.Mutex      // guards struck, and the start of trouble
	struck map[string]bool // nodes by address and replicas by name, while their trouble lasts
}

func newButtons(s *stage) *buttons {
	ctx, cancel := context.WithCancel(context.Background())
	return &buttons{stage: s, ctx: ctx, cancel: cancel, struck: map[string]bool{}}
}

// press begins trouble and says which. what is "kill", "freeze" or the address of a node.
func (b *buttons) press(what string) (string, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch node := slices.Index(b.stage.nodes.Addrs(), what); {
	case b.ctx.Err() != nil:
		return "", errors.New("the demo is over")
	case what == "kill" || what == "freeze":
		return b.strikeReplica(what)
	case node < 0:
		return "", errors.New("do: use kill, freeze or the address of one of the demo's nodes")
	case b.struck[what]:
		return "", fmt.Errorf("node %s is not back yet", what)
	default:
		b.strike(what, func() { stopNode(b.ctx, b.stage, node) })
		return fmt.Sprintf("node %s is down for %v", what, outage), nil
	}
}

// strikeReplica prefers one that is in the middle of a run.
func (b *buttons) strikeReplica(what string) (string, error) {
	living := slices.DeleteFunc(b.stage.living(), func(r *replica) bool { return b.struck[r.name] })
	if len(living) < 2 {
		return "", errors.New("one replica has to serve this page; wait until another runs")
	}
	r, job := b.stage.runningNow("")
	if !slices.Contains(living, r) {
		r, job = living[0], ""
	}
	if what == "kill" {
		b.strike(r.name, func() { kill(b.ctx, b.stage, r, job) })
		return r.name + " is killed; another starts in its place", nil
	}
	b.strike(r.name, func() { freezeReplica(b.ctx, b.stage, r, time.Now().Add(outage)) })
	return fmt.Sprintf("%s is frozen for %v", r.name, outage), nil
}

func (b *buttons) strike(who string, trouble func()) {
	b.struck[who] = true
	b.underWay.Go(func() {
		trouble()
		b.mu.Lock()
		defer b.mu.Unlock()
		delete(b.struck, who)
	})
}

// close ends all trouble and waits for that. It may be called twice.
func (b *buttons) close() {
	b.mu.Lock() // a press that is under way may still add to underWay
	b.cancel()
	b.mu.Unlock()
	b.underWay.Wait()
}

// stopNode stops one node for a while. It may be one of a majority, so the fault lasts until the
// replicas have noticed its restart and it votes again.
func stopNode(ctx context.Context, s *stage, i int) {
	defer s.begin("node", s.addrs[i])()
	switchNode(s, i, false)
	_ = sleepUntil(ctx, time.Now().Add(outage))
	switchNode(s, i, true)
	_ = sleepUntil(ctx, time.Now().Add(ttl+time.Second))
}
