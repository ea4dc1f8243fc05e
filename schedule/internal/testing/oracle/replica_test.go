package oracle

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
)

// A replica executes a program.
type replica struct {
	index   int
	program program
	record  *record
	nodes   *redlocktest.Quorum // nil under plain gocron
	waiter  chan struct{}       // shared by a trial's replicas; see awaitStop

	process  *process
	versions []*version // of all processes
	wanted   []job      // what the next process adds at its start

	mu      sync.Mutex // guards entries, which listeners read
	entries map[string]entry
}

// An entry is a job that a scheduler has accepted.
type entry struct {
	handle  gocron.Job
	version *version
	cancel  context.CancelFunc
	lock    mutex
}

// awaitStop waits for the end of gocron's executor. Under a limit, that writes a field after
// StopJobs has returned, which would race with the next Start. Only one goroutine may call Wait.
func (r *replica) awaitStop() {
	r.waiter <- struct{}{}
	synctest.Wait()
	<-r.waiter
}

func (r *replica) live() {
	p := r.program
	r.wanted = slices.DeleteFunc(slices.Clone(p.jobs), func(j job) bool { return j.Late })
	time.Sleep(p.Start + time.Duration(r.index)*p.Stagger - p.now())
	r.boot()
	for _, a := range p.actions {
		time.Sleep(a.At + time.Duration(r.index)*a.Gap - p.now())
		r.act(a)
	}
	time.Sleep(p.End - p.now())
	r.listJobs()
	r.shutDown()
}

func (r *replica) boot() {
	for _, v := range r.versions {
		v.retire()
	}
	r.process = newProcess(r.record, r.nodes, r.index)
	r.mu.Lock()
	r.entries = make(map[string]entry)
	r.mu.Unlock()
	for _, j := range r.wanted {
		r.put(j, add)
	}
	r.start()
}

func (r *replica) start() {
	r.process.noteStart()
	r.process.Start()
	for _, j := range r.wanted {
		r.started(j)
	}
}

// started follows each call that makes gocron start a job anew.
func (r *replica) started(j job) {
	handle := r.entry(j.Name).handle
	if handle == nil || !j.AtStart {
		return
	}
	if j.startsByRunNow {
		_ = handle.RunNow() // fails if the job has ended
	}
	if j.StopAt == 0 && j.Kind != oneTime {
		return
	}
	time.Sleep(10 * time.Microsecond) // gocron sets the job's timer meanwhile
	if _, ok := r.nextTick(handle); !ok {
		r.record.addSpent(j)
	}
}

func (r *replica) shutDown() {
	r.process.noteStop()
	r.process.terminate()
	err := r.process.Shutdown()
	r.record.addEvent("", ofCall, fmt.Sprint("Shutdown returns ", err))
	r.process.closeClient()
	if err != nil { // a task is still running
		r.process.kill()
	}
}

// restart replaces the process.
func (r *replica) restart(a action) {
	switch a.Verb {
	case deploy:
		r.shutDown()
	case exit:
		r.process.noteStop()
		r.process.closeClient()
		r.process.kill()
	case crash:
		r.process.noteStop()
		r.process.kill()
	}
	time.Sleep(a.For)
	r.boot()
}

func (r *replica) act(a action) {
	j := r.program.job(a.Job)
	switch a.Verb {
	case deploy, exit, crash:
		r.restart(a)
	case stopJobs:
		r.process.noteStop()
		r.record.addEvent("", ofCall, fmt.Sprint("StopJobs returns ", r.process.StopJobs()))
		r.awaitStop()
		time.Sleep(a.For)
		r.start()
	case add:
		r.change(j, add)
	default:
		if e := r.entry(j.Name); e.handle != nil {
			r.actOn(j, e, a.Verb)
		}
	}
}

func (r *replica) actOn(j job, e entry, v verb) {
	switch v {
	case update:
		r.change(j, v)
	case edit:
		r.change(j.edited(r.program.Beat), v)
	case reload:
		r.actOn(j, e, remove)
		time.Sleep(10 * time.Microsecond)
		r.change(j, add)
	case remove:
		e.version.remove()
		err := r.process.RemoveJob(e.handle.ID())
		r.record.addEvent(j.Name, ofList, fmt.Sprint("RemoveJob returns ", err))
		r.forget(j)
	case removeByTag:
		for _, v := range r.versions {
			if v.Name == j.Name {
				v.remove()
			}
		}
		r.process.RemoveByTags(j.Name)
		r.forget(j)
	case cancelContext:
		if j.OwnContext {
			e.version.retire()
		}
		e.cancel()
	case runNow:
		if r.index == 0 || j.Local {
			r.runNow(e)
		}
	}
}

func (r *replica) runNow(e entry) {
	err := e.handle.RunNow()
	r.record.addEvent(e.version.Name, ofRun, fmt.Sprint("RunNow returns ", err))
	if err == nil {
		e.version.requests = append(e.version.requests, r.program.now())
	}
}

// change adds or updates a job in a running scheduler, and in later processes.
func (r *replica) change(j job, v verb) {
	if r.put(j, v) {
		r.forget(j)
		r.wanted = append(r.wanted, j)
		r.started(j)
	}
}

func (r *replica) forget(j job) {
	r.wanted = slices.DeleteFunc(r.wanted, func(other job) bool { return other.Name == j.Name })
}

// put calls NewJob or Update, and reports whether that has succeeded.
func (r *replica) put(j job, v verb) bool {
	if j.Lone && r.index > 0 {
		return false
	}
	if j.Twin != 0 && v == add {
		twin := j
		twin.Times = []time.Duration{j.Twin}
		twin.Twin = 0
		r.put(twin, add)
	}
	j = r.program.withPresentStart(j)
	parent := context.Background()
	if j.Signature == programContext {
		parent = r.process.ctx
	}
	ctx, cancel := context.WithCancel(context.WithValue(parent, valueKey{}, "option"))
	e, t := r.entry(j.Name), task{version: newVersion(j, r.process), replica: r, from: v, option: ctx}
	e.cancel = cancel
	if v == add {
		e.lock = make(mutex, 1)
	}
	when, opts := r.program.definition(j), r.program.jobOptions(ctx, j, e.lock)
	if j.Listeners {
		opts = append(opts, t.listeners())
	}
	var err error
	switch {
	case j.refused:
		err = r.refuse(when, t.forGocron(), opts)
	case v == add:
		e.handle, err = r.process.NewJob(when, t.forGocron(), opts...)
	default:
		e.version.isEdited.Store(true)
		e.handle, err = r.process.Update(e.handle.ID(), when, t.forGocron(), opts...)
		e.version.isEdited.Store(err == nil)
	}
	if errors.Is(err, redlock.ErrInvalid) {
		err = redlock.ErrInvalid
	}
	r.record.addEvent(j.Name, ofCall, fmt.Sprint(v, " returns ", err))
	if err != nil {
		return false
	}
	if v != add {
		e.version.retire()
	}
	e.version = t.version
	e.version.storedName = e.handle.Name()
	r.versions = append(r.versions, e.version)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.entries[j.Name] = e
	return true
}

// refuse returns the error for a job that NewScheduler must refuse. gocron's own errors come first.
func (r *replica) refuse(when gocron.JobDefinition, t gocron.Task, opts []gocron.JobOption) error {
	scratch := must(gocron.NewScheduler())
	defer scratch.Shutdown()
	if _, err := scratch.NewJob(when, t, opts...); err != nil {
		return err
	}
	return redlock.ErrInvalid
}

func (r *replica) entry(job string) entry {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.entries[job]
}

// listJobs records the scheduler's jobs. Their next ticks reach beyond the end of the program.
func (r *replica) listJobs() {
	p := r.program
	for _, handle := range r.process.Jobs() {
		text := fmt.Sprintf("is listed as %s %v %T, own ID %t", handle.Name(), handle.Tags(),
			handle.Schedule(), handle.ID() == p.job(handle.Name()).id())
		if next, ok := r.nextTick(handle); ok && p.job(handle.Name()).Runs == 0 {
			text += fmt.Sprint(", due at ", next.Truncate(p.Window))
		}
		r.record.addEvent(handle.Name(), ofList, text)
	}
}

func (r *replica) nextTick(handle gocron.Job) (at time.Duration, ok bool) {
	next, _ := handle.NextRuns(2 * beats) // it can begin with ticks that gocron has dropped
	i := slices.IndexFunc(next, time.Now().Before)
	if i < 0 {
		return 0, false
	}
	return next[i].Sub(r.program.Origin), true
}
