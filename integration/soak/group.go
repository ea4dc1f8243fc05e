package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/replicaproc"
)

const replicas = 3

// startReplicas starts all replicas and waits until they are ready.
func (env *environment) startReplicas(ctx context.Context) error {
	for i := range replicas {
		if err := env.startReplica(i); err != nil {
			return err
		}
		if _, err := env.group.Await(ctx, 30*time.Second, func(r record) bool {
			return r.Kind == kindReady && r.Replica == env.processes[i].Name
		}); err != nil {
			return err
		}
	}
	return nil
}

// startReplica starts replica i, under a new name each time.
func (env *environment) startReplica(i int) (err error) {
	env.starts[i]++
	name := fmt.Sprintf("web-%d.%d", i+1, env.starts[i])
	env.processes[i], err = env.group.Start(name, exec.Command(os.Args[0], replicaMode, "-name", name,
		"-ahead", baseOffsets[i].String(), "-addrs", strings.Join(env.proxies[i].Addrs(), ",")))
	return err
}

// decode reads a record. An error is a problem of the test itself, and invalidates the run.
func (env *environment) decode(_ *replicaproc.Replica, line []byte) (record, error) {
	r := record{receivedAt: time.Now()}
	if err := json.Unmarshal(line, &r); err != nil {
		return r, err
	}
	for _, addr := range r.Silent {
		i, ok := env.nodeIndex[addr]
		if !ok {
			return r, fmt.Errorf("unknown node %s", addr)
		}
		r.silentNodes = append(r.silentNodes, i)
	}
	const slack = 2 * time.Second // for the record to arrive, on a busy machine
	off := time.UnixMilli(r.When).Sub(r.receivedAt) - r.Ahead
	if r.Kind == kindClock && off.Abs() > slack {
		return r, fmt.Errorf("its clock differs by %v from the requested offset", off)
	}
	return r, nil
}

// setClock shifts the wall clock of replica i relative to its base offset, and waits for the
// confirmation.
func (env *environment) setClock(i int, ahead time.Duration) error {
	p, to, sent := env.processes[i], baseOffsets[i]+ahead, time.Now()
	if _, err := fmt.Fprintln(p.Input, to); err != nil {
		return err
	}
	_, err := env.group.Await(context.Background(), 10*time.Second, func(r record) bool {
		return r.Kind == kindClock && r.Replica == p.Name && r.Ahead == to && r.receivedAt.After(sent)
	})
	return err
}

// stopReplicas shuts all replicas down.
func (env *environment) stopReplicas() (err error) {
	for _, p := range env.processes {
		err = errors.Join(err, p.Stop(10*time.Second))
	}
	return err
}
