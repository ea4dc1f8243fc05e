package guides

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/logtest"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
)

const (
	workTime      = 40 * time.Second       // outlasts a TTL, and a restart with its quarantine
	briefWorkTime = 2 * time.Second        // of an excerpt that only logs
	stoppingTime  = 500 * time.Millisecond // from the end of the work's context to its return
	recoveryTime  = 30 * time.Second       // from the end of a run until the next one may start
	watchTime     = 2 * time.Minute        // after the incident
)

// Each incident begins one second into the first run, and checks how that run ends.
var incidents = map[string]func(s *service, first *run){
	"the caller's context ends": func(s *service, first *run) {
		first.replica.cancel()
		s.wantEndWithContext(first)
	},
	"a deploy": func(s *service, first *run) {
		old := slices.Clone(s.replicas)
		s.startReplica()
		go first.replica.exit()
		s.wantEndWithContext(first)
		for _, r := range old {
			if r != first.replica {
				time.Sleep(5 * time.Second)
				s.startReplica()
				r.exit()
			}
		}
	},
	"a crash": func(s *service, first *run) {
		s.node.Cut(first.replica.client)
		first.replica.kill()
	},
	"Redis restarts at once and empty": func(s *service, first *run) {
		s.node.StartEmpty()
		s.wantEndWithLock(first)
	},
	"Redis restarts slowly with its data": func(s *service, first *run) {
		s.node.Stop()
		time.AfterFunc(15*time.Second, s.node.Start)
		s.wantEndWithLock(first)
	},
}

func TestExcerptsStopTheirWorkAndNeverOverlap(t *testing.T) {
	t.Parallel()
	for i, e := range excerpts(t) {
		for name, incident := range incidents {
			t.Run(e.name+"/"+name, func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					s := startService(t, excerpts(t)[i])
					first := s.awaitFirstRun()
					time.Sleep(time.Second)
					began := time.Now()
					incident(s, first)
					time.Sleep(watchTime)
					s.wantNoOverlap(first)
					s.wantRecovery(first, began)
				})
			})
		}
	}
}

// A service runs one excerpt on its replicas, and records the runs of the work.
type service struct {
	*testing.T
	excerpt
	nodes    *redlocktest.Quorum
	node     *redlocktest.Node // the only one, so that its restart ends all locks
	replicas []*replica
	first    chan *run
	log      logtest.Buffer

	mu       sync.Mutex // guards the fields below
	runs     []*run
	working  int
	overlaps []time.Time // when a run began beside too many others
}

// A replica is one process. It calls its program again whenever that returns.
type replica struct {
	client   *redlock.Client
	cancel   func()        // ends the caller's context
	kill     func()        // also ends the work, whatever its context
	returned chan struct{} // closed after the program's last call
}

// A run is one call of the work.
// The mutex of its service guards ended and err until done is closed.
type run struct {
	replica      *replica
	began, ended time.Time
	err          error
	done         chan struct{}
	lostLock     bool
}

// startService starts one replica more than may work, shortly before all excerpts' jobs are due.
func startService(t *testing.T, e excerpt) *service {
	time.Sleep(3*time.Hour - 4*time.Second) // virtual time starts at midnight UTC
	e.holders = max(e.holders, 1)
	nodes := redlocktest.Start(t, 1)
	s := &service{T: t, excerpt: e, nodes: nodes, node: nodes.Node(0), first: make(chan *run, 1)}
	s.node.Delay(time.Millisecond)
	for range e.holders + 1 {
		s.startReplica()
		time.Sleep(100 * time.Millisecond)
	}
	return s
}

func (s *service) startReplica() {
	process, kill := context.WithCancel(s.Context())
	ctx, cancel := context.WithCancel(process)
	client := must(s.nodes.Client(redlock.Config{Identity: fmt.Sprint("web-", len(s.replicas)),
		Logger: slog.New(slog.NewTextHandler(&s.log, nil))}))
	r := &replica{client: client, cancel: cancel, kill: kill, returned: make(chan struct{})}
	s.replicas = append(s.replicas, r)
	s.Cleanup(func() { <-r.returned })
	work := func(ctx context.Context) error { return s.work(ctx, process, r) }
	go func() {
		defer close(r.returned)
		for ctx.Err() == nil {
			_ = s.run(ctx, r.client, work) // an incident causes errors, so only the runs count
			pause(ctx, time.Second)
		}
	}()
}

// exit stops the replica as SIGTERM does. The process ends when its main function has returned.
func (r *replica) exit() {
	r.cancel()
	<-r.returned
	_ = r.client.Close()
	r.kill()
}

// work is the user's work. It obeys ctx, and cannot outlive its process.
func (s *service) work(ctx, process context.Context, r *replica) (err error) {
	if err := process.Err(); err != nil {
		return err
	}
	length := workTime
	if s.brief {
		length = briefWorkTime
	}
	run := s.beginRun(r)
	select {
	case <-time.After(length):
	case <-process.Done():
		err = process.Err()
	case <-ctx.Done():
		err = ctx.Err()
		pause(process, stoppingTime)
	}
	s.endRun(run, err)
	return err
}

// beginRun records a run, and fails the test if it repeats a tick.
func (s *service) beginRun(r *replica) *run {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	s.working++
	if s.working > s.holders {
		s.overlaps = append(s.overlaps, now.UTC())
	}
	next := &run{replica: r, began: now, done: make(chan struct{})}
	switch n := len(s.runs); {
	case n == 0:
		s.first <- next
	case s.every > 0 && !s.repeats && !s.runs[n-1].began.Before(now.Truncate(s.every)):
		s.Errorf("a tick has started at %v and again at %v", s.runs[n-1].began.UTC(), now.UTC())
	}
	s.runs = append(s.runs, next)
	return next
}

func (s *service) endRun(r *run, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.working--
	r.ended = time.Now()
	r.err = err
	close(r.done)
}

func (s *service) awaitFirstRun() *run {
	select {
	case first := <-s.first:
		return first
	case <-time.After(time.Minute):
		s.Fatal("the work has not started")
		return nil
	}
}

// wantEndWithContext waits for a run whose caller's context has just ended.
func (s *service) wantEndWithContext(r *run) {
	if s.finishes || s.brief {
		s.wantFinished(r)
		return
	}
	s.wantStopped(r, s.shutdownTime+stoppingTime)
}

// wantEndWithLock waits for a run whose lock can no longer be renewed.
func (s *service) wantEndWithLock(r *run) {
	r.lostLock = true
	if s.outlastsLock || s.brief {
		s.wantFinished(r)
		return
	}
	s.wantStopped(r, redlock.DefaultTTL)
}

func (s *service) wantFinished(r *run) {
	<-r.done
	if r.err != nil {
		s.Errorf("the work has stopped with %v, want it to finish", r.err)
	}
}

func (s *service) wantStopped(r *run, limit time.Duration) {
	since := time.Now()
	<-r.done
	if got := r.ended.Sub(since); got > limit+100*time.Millisecond { // allows for round trips
		s.Errorf("the work went on for %v, want at most %v", got, limit)
	}
}

// wantNoOverlap allows only the overlap that docs/guarantees.md states; see excerpt.outlastsLock.
func (s *service) wantNoOverlap(first *run) {
	s.mu.Lock()
	defer s.mu.Unlock()
	stated := s.outlastsLock && first.lostLock && len(s.log.Lines("runs overlap")) > 0
	for _, at := range s.overlaps {
		if !stated || at.After(first.ended) {
			s.Errorf("more than %d replicas work at %v", s.holders, at)
		}
	}
}

// wantRecovery checks that the work has started again after the incident, if it was due.
func (s *service) wantRecovery(first *run, incident time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	finished := 0
	for _, r := range s.runs {
		if !r.ended.IsZero() && r.err == nil {
			finished++
		}
	}
	if s.once && finished != 1 {
		s.Errorf("the work has finished %d times, want once", finished)
	}
	if s.once && first.err == nil { // the first run has done all of the work
		return
	}
	limit := s.every + recoveryTime
	inTime := func(r *run) bool { return r.began.After(incident) && r.began.Sub(first.ended) <= limit }
	if s.every < watchTime && !slices.ContainsFunc(s.runs, inTime) {
		s.Errorf("no run has started within %v after the first has ended", limit)
	}
}

// pause waits for d, or until ctx ends.
func pause(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
