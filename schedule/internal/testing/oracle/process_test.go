package oracle

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
)

// A process is one life of a replica.
type process struct {
	gocron.Scheduler
	name   string
	record *record
	nodes  *redlocktest.Quorum // nil under plain gocron
	client *redlock.Client     // likewise

	ctx       context.Context // the program's
	terminate func()          // ends ctx, as SIGTERM does
	killed    chan struct{}   // once it is closed, nothing that the process does counts
	uptimes   []period        // from each Start to the next stop

	mu     sync.Mutex                    // guards starts
	starts map[string]schedule.TickEvent // by job
}

func newProcess(r *record, nodes *redlocktest.Quorum, replica int) *process {
	p := &process{name: fmt.Sprintf("r%d-%.0f", replica, r.program.now().Seconds()), record: r,
		nodes: nodes, killed: make(chan struct{}), starts: make(map[string]schedule.TickEvent)}
	p.ctx, p.terminate = context.WithCancel(context.Background())
	newScheduler := gocron.NewScheduler
	if nodes != nil {
		config := redlock.Config{Identity: p.name, Logger: r.logger(p.name, p.killed)}
		p.client = must(nodes.Client(config))
		newScheduler = must(schedule.NewLocker(p.client, schedule.WithMissed(p.onMissed),
			schedule.WithLockerObserver(&schedule.Observer{Started: p.onStarted}))).NewScheduler
	}
	p.Scheduler = must(newScheduler(r.program.schedulerOptions(monitor{r})...))
	return p
}

func (p *process) onMissed(e schedule.TickEvent) {
	if !isClosed(p.killed) {
		p.record.addReport(e)
	}
}

func (p *process) onStarted(e schedule.TickEvent) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.starts[p.record.program.job(e.Tick.Job).Name] = e
}

// lastStart gives a task its tick, even if it takes no context.
func (p *process) lastStart(j job) schedule.TickEvent {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.starts[j.Name]
}

func (p *process) noteStart() {
	p.uptimes = append(p.uptimes, period{p.record.program.now(), forever})
}

func (p *process) noteStop() { p.uptimes[len(p.uptimes)-1].end = p.record.program.now() }

// isUp reports whether the scheduler was running for all of the given time.
func (p *process) isUp(from, to time.Duration) bool {
	return slices.ContainsFunc(p.uptimes, func(up period) bool { return up.has(from) && up.has(to) })
}

func (p *process) closeClient() {
	if p.client != nil {
		_ = p.client.Close()
	}
}

// kill ends the process at once, as far as the nodes and the record can tell.
func (p *process) kill() {
	if p.client != nil {
		p.nodes.Node(0).Cut(p.client)
	}
	close(p.killed)
	go func() { // ends within the timeouts of these calls
		p.closeClient()
		_ = p.Shutdown()
	}()
}

// wasKilledIn reports whether the process stopped in the given period, and did not finish Shutdown.
func (p *process) wasKilledIn(when period) bool {
	return isClosed(p.killed) && when.has(p.uptimes[len(p.uptimes)-1].end)
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
