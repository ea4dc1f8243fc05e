// Package replicaproc runs the replicas of a test or a benchmark as processes.
//
// A replica is any program that writes one event on each line of its standard output. A Group
// collects the events, and package ticktest judges the ticks among them.
package replicaproc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/child"
)

// A Group is the replicas of one service, and their events of type E. The zero value is an empty
// group. Its methods may be called concurrently.
type Group[E any] struct {
	// Decode converts a line when it arrives. By default a line is the JSON of an E.
	Decode func(from *Replica, line []byte) (E, error)

	mu       sync.Mutex // guards the fields below
	replicas []*Replica
	events   []E
	badLine  error // of the first line that was no event
}

// Start starts a replica, and does not wait until it is ready. It sets the input and outputs of cmd.
func (g *Group[E]) Start(name string, cmd *exec.Cmd) (_ *Replica, err error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	r := &Replica{Name: name}
	cmd.Stdout, cmd.Stderr = &output{onLine: func(line []byte) { g.collect(r, line) }}, &r.log
	if r.Input, err = cmd.StdinPipe(); err == nil {
		r.Process, err = child.Start(cmd)
	}
	if err != nil {
		return nil, fmt.Errorf("starting %s: %w", name, err)
	}
	g.replicas = append(g.replicas, r)
	return r, nil
}

func (g *Group[E]) collect(from *Replica, line []byte) {
	event, err := g.decode(from, line)
	g.mu.Lock()
	defer g.mu.Unlock()
	if err == nil {
		g.events = append(g.events, event)
	} else if g.badLine == nil {
		g.badLine = fmt.Errorf("%s wrote %q: %w", from.Name, line, err)
	}
}

func (g *Group[E]) decode(from *Replica, line []byte) (event E, err error) {
	if g.Decode != nil {
		return g.Decode(from, line)
	}
	err = json.Unmarshal(line, &event)
	return event, err
}

// Replicas returns all replicas that were started, oldest first.
func (g *Group[E]) Replicas() []*Replica {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Clone(g.replicas)
}

// Events returns the events so far that match, or all for nil. Those of one replica are in order.
func (g *Group[E]) Events(match func(E) bool) (events []E) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, e := range g.events {
		if match == nil || match(e) {
			events = append(events, e)
		}
	}
	return events
}

// Await waits up to timeout for an event that matches, and returns the first. It gives up at once
// if Err returns an error.
func (g *Group[E]) Await(
	ctx context.Context, timeout time.Duration, match func(E) bool,
) (none E, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for ; err == nil; time.Sleep(10 * time.Millisecond) {
		err = errors.Join(ctx.Err(), g.Err())
		if events := g.Events(match); len(events) > 0 {
			return events[0], nil
		}
	}
	return none, fmt.Errorf("waiting for a replica: %w", err)
}

// Err returns an error if a replica wrote a line that is no event, or exited with a failure. Death
// by a signal is no failure.
func (g *Group[E]) Err() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, r := range g.replicas {
		if !r.Running() && r.State().ExitCode() > 0 {
			return r.exitError()
		}
	}
	return g.badLine
}

// Kill kills all replicas and waits for their exit. The group can then start new ones.
func (g *Group[E]) Kill() {
	var all sync.WaitGroup
	for _, r := range g.Replicas() {
		all.Go(func() { _ = r.Kill() }) // a parent may always kill its child
	}
	all.Wait()
}
