package redisproc

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// These timeouts keep a test from hanging while a node starts, syncs with its primary or exits. A
// start usually takes a few tens of milliseconds.
const (
	startTimeout = 20 * time.Second
	syncTimeout  = 20 * time.Second
	stopTimeout  = 20 * time.Second // a primary waits ten seconds for lagging replicas
	pollInterval = 5 * time.Millisecond
)

// poll calls check until it returns true or an error, or until ctx ends.
func poll(ctx context.Context, check func() (bool, error)) error {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for {
		if done, err := check(); done || err != nil {
			return err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// awaitReady waits until process p, and not another server on its port, answers PING. A LOADING
// error does not count.
func (n *Node) awaitReady(ctx context.Context, p *process) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() { // stops the wait if p exits, because another server may never reply
		select {
		case <-p.done:
			cancel()
		case <-ctx.Done():
		}
	}()
	var last error
	err := poll(ctx, func() (bool, error) {
		last = n.isReady(ctx, p.pid())
		return last == nil, nil
	})
	if err != nil && !p.running() {
		return fmt.Errorf("redis-server exited: %v", p.cmd.ProcessState)
	}
	if err != nil && last != nil {
		err = fmt.Errorf("%w (last error: %w)", err, last)
	}
	return err
}

func (n *Node) isReady(ctx context.Context, pid int) error {
	info, err := n.info(ctx, "server")
	if err != nil {
		return err
	}
	if got := info["process_id"]; got != strconv.Itoa(pid) {
		return fmt.Errorf("another process (%s) answers on this port", got)
	}
	_, err = n.Do(ctx, "PING")
	return err
}

// info returns the fields of one section of INFO.
func (n *Node) info(ctx context.Context, section string) (map[string]string, error) {
	reply, err := n.Do(ctx, "INFO", section)
	if err != nil {
		return nil, err
	}
	text, ok := reply.(string)
	if !ok {
		return nil, fmt.Errorf("INFO %s is a %T", section, reply)
	}
	fields := map[string]string{}
	for line := range strings.Lines(text) {
		if name, value, found := strings.Cut(strings.TrimSpace(line), ":"); found {
			fields[name] = value
		}
	}
	return fields, nil
}
