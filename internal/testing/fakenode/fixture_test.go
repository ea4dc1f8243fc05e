package fakenode_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/nodetest"
)

// These tests run in virtual time, with one lock on one node.

const (
	ttl    = 10 * time.Second
	week   = 7 * 24 * time.Hour
	mine   = "ql1:me/1"
	theirs = "ql1:other/1"
)

var keys = nodetest.KeysOf("", "job")

// A fixture holds the node of a test and sends commands to it.
type fixture struct {
	*testing.T
	*fakenode.Node
}

// inBubble runs f with an empty node.
func inBubble(t *testing.T, test func(f *fixture)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { test(&fixture{t, fakenode.New("node 1")}) })
}

func request(token string) nodetest.Acquire {
	return nodetest.Acquire{Keys: keys, Token: token, TTL: ttl,
		Proposed: uint64(time.Now().UnixMicro()), Allowance: ttl / 2,
		FloorAge: week / 2, CounterTTL: week, MaxTTL: ttl}
}

func acquire(token string) *script.Command { return request(token).Command() }

func await(token string) *script.Command {
	return nodetest.Await(request(token), keys.Channel, 1, "")
}

func extend(token string) *script.Command { return nodetest.Extend(keys, token, ttl, week) }

func release(token string) *script.Command { return nodetest.Release(keys, token, 0) }

func batchOf(commands ...*script.Command) *redisnode.Batch {
	batch := &redisnode.Batch{}
	for _, c := range commands {
		batch.Calls = append(batch.Calls, redisnode.Call{Command: c})
	}
	return batch
}

// send sends commands and waits for at most a second. It returns the first letter of each reply.
func (f *fixture) send(
	node redisnode.Node, commands ...*script.Command,
) (letters string, err error) {
	ctx, cancel := context.WithTimeout(f.Context(), time.Second)
	defer cancel()
	batch := batchOf(commands...)
	err = node.Exec(ctx, batch)
	for _, call := range batch.Calls {
		switch {
		case call.Err != nil:
			letters += "e"
		case call.Reply != "":
			letters += call.Reply[:1]
		}
	}
	return letters, err
}

// wantReplies sends commands. The replies must start with these letters and arrive after exactly
// the given time.
func (f *fixture) wantReplies(letters string, after time.Duration, commands ...*script.Command) {
	f.Helper()
	start := time.Now()
	got, err := f.send(f.Node, commands...)
	if err != nil || got != letters {
		f.Errorf("got %q, %v; want %q", got, err, letters)
	}
	if took := time.Since(start); took != after {
		f.Errorf("took %v, want %v", took, after)
	}
}

// wantNoReply sends commands, which must get no reply within the second that send waits.
func (f *fixture) wantNoReply(commands ...*script.Command) {
	f.Helper()
	start := time.Now()
	got, err := f.send(f.Node, commands...)
	if !errors.Is(err, context.DeadlineExceeded) || got != "" {
		f.Errorf("got %q, %v; want no reply and an expired context", got, err)
	}
	if took := time.Since(start); took != time.Second {
		f.Errorf("took %v, want the whole second", took)
	}
}

// wantError sends commands. Exec must fail at once, and not because of its context.
func (f *fixture) wantError(node redisnode.Node, commands ...*script.Command) {
	f.Helper()
	start := time.Now()
	got, err := f.send(node, commands...)
	if err == nil || errors.Is(err, context.DeadlineExceeded) || got != "" {
		f.Errorf("got %q, %v; want a connection error", got, err)
	}
	if took := time.Since(start); took != 0 {
		f.Errorf("took %v, want an answer at once", took)
	}
}

func (f *fixture) wantHolder(token string) {
	f.Helper()
	if got, _ := f.Get(keys.Lock); got != token {
		f.Errorf("holder: got %q, want %q", got, token)
	}
}

// replication returns the answer to INFO replication.
func (f *fixture) replication() string {
	f.Helper()
	batch := &redisnode.Batch{WantReplication: true}
	if err := f.Exec(f.Context(), batch); err != nil || batch.ReplicationErr != nil {
		f.Fatal(err, batch.ReplicationErr)
	}
	return batch.Replication
}
