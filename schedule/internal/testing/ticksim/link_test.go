package ticksim

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/sealed"
	"github.com/quorumlock/quorumlock/internal/sealed/wiring"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/redlock"
)

// newClient returns a client that behaves as on real servers. The caller must close it.
func newClient(cfg redlock.Config, links []redisnode.Node, clk clock.Clock) *redlock.Client {
	return orPanic(redlock.New(wiring.On(cfg, fakenode.Connected(links), clk)))
}

// asCommand returns cfg as the quorumlock command sets it. Such a client has no health checks, so
// it does not start the quarantine of a restarted node.
func asCommand(cfg redlock.Config) redlock.Config {
	sealed.Open(&cfg).ReadOnly = true
	return cfg
}

// A faultyLink connects a process to a node. It inspects what is sent, and can disconnect the
// process between a won claim and its commit.
type faultyLink struct {
	*fakenode.Link
	*process
}

// A commitFault determines what happens to the commit of one claim.
type commitFault struct {
	cut        bool
	passes     int           // how many more nodes receive the commit
	commitOnly bool          // only the commit is lost; the process stays connected
	downtime   time.Duration // how long the process is disconnected; 0: it crashes
}

var errCut = errors.New("write tcp: broken pipe")

// Exec implements redisnode.Node.
func (l *faultyLink) Exec(ctx context.Context, batch *redisnode.Batch) error {
	if now := time.Now(); during(l.outages, now, now) {
		return errCut
	}
	for i := range batch.Calls {
		if c := batch.Calls[i].Command; c.Script.Name == "commit" && l.dropsCommit(c.Words()[3]) {
			l.trace.Printf(l.name, "fault: %s does not get %q", l.Name(), c.Words())
			l.checker.onDroppedCommit(strings.TrimPrefix(c.Words()[0], "ql:job:"))
			return errCut
		}
	}
	err := l.Link.Exec(ctx, batch)
	for i := range batch.Calls { // the nodes' commands do not show which process reads a job
		if c := batch.Calls[i].Command; c.Script.Name == "ticks" && err == nil {
			l.trace.Printf(l.name, "has read %s from %s", c.Words()[0], l.Name())
		}
	}
	return err
}

// dropsCommit reports whether a commit that is about to be sent is lost.
func (p *process) dropsCommit(owner string) bool {
	if p.faultFree {
		return false
	}
	p.mu.Lock()
	f := p.commitFaults[owner]
	if f == nil {
		f = p.newCommitFault()
		p.commitFaults[owner] = f
	}
	disconnects := f.cut && f.passes == 0 && !f.commitOnly
	f.passes--
	dropped := f.cut && f.passes < 0
	p.mu.Unlock()
	if disconnects {
		p.applyCommitFault(f)
	}
	return dropped
}

// newCommitFault draws a random commitFault. The caller must hold p.mu.
func (p *process) newCommitFault() *commitFault {
	p.counts.claims.Add(1)
	roll := p.rng.Float64()
	switch {
	case p.isOver():
		return &commitFault{}
	case roll < loseChance: // the commit reaches only a minority; all other messages arrive
		p.counts.commitsLost.Add(1)
		return &commitFault{cut: true, commitOnly: true, passes: p.rng.IntN(p.majority())}
	case roll >= loseChance+cutChance:
		return &commitFault{}
	}
	p.counts.claimsCut.Add(1)
	f := &commitFault{cut: true}
	if p.rng.IntN(5) == 0 { // some nodes receive the commit, but no answer arrives
		f.passes = 1 + p.rng.IntN(p.majority())
		p.counts.commitsCut.Add(1)
	}
	if p.rng.IntN(2) == 0 {
		f.downtime = between(p.rng, 100*time.Millisecond, 20*time.Second)
	}
	return f
}

// applyCommitFault disconnects or crashes the process.
func (p *process) applyCommitFault(f *commitFault) {
	if f.downtime > 0 {
		p.disconnect("cut off between claim and commit", f.downtime)
		return
	}
	p.crashAndRestart("crashed between claim and commit")
}

// crashAndRestart crashes the process. Its replica starts a new one within a minute.
func (p *process) crashAndRestart(what string) {
	p.crash(what)
	select {
	case p.replica.crashed <- p:
	default:
	}
}

func (cl *cluster) majority() int { return vote.Majority(cl.scenario.nodes) }

func (cl *cluster) isOver() bool {
	select {
	case <-cl.over:
		return true
	default:
		return false
	}
}
