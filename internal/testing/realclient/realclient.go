// Package realclient creates and drives clients of real servers, in tests that must pass on a busy
// machine. Its functions repeat a call that fails, and end the test only after Patience.
package realclient

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/internal/nodes/member"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
)

// Patience is how long a test waits for something that must happen.
const Patience = 2 * time.Minute

// Must ends the test if one of the errors is not nil.
func Must(tb testing.TB, errs ...error) {
	tb.Helper()
	for _, err := range errs {
		if err != nil {
			tb.Fatal(err)
		}
	}
}

// Eventually calls try until it returns nil.
func Eventually(tb testing.TB, what string, try func() error) {
	tb.Helper()
	for deadline := time.Now().Add(Patience); ; time.Sleep(100 * time.Millisecond) {
		err := try()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			tb.Fatalf("%s: not within %v: %v", what, Patience, err)
		}
	}
}

// RetryLate retries a call that found no quorum because a node answered late, as happens on a busy
// machine. It returns any other result immediately.
func RetryLate(call func() error) error {
	isLate := func(e *redlock.NodeError) bool { return member.IsTimeout(e) }
	for deadline := time.Now().Add(Patience); ; time.Sleep(20 * time.Millisecond) {
		err := call()
		round, _ := errors.AsType[*redlock.RoundError](err)
		if round == nil || !errors.Is(err, redlock.ErrNoQuorum) ||
			!slices.ContainsFunc(round.Errs, isLate) || time.Now().After(deadline) {
			return err
		}
	}
}

// Equal returns an error with both values if they differ.
func Equal[T comparable](got, want T) error {
	if got != want {
		return fmt.Errorf("got %v, want %v", got, want)
	}
	return nil
}

// Config returns a configuration without a log, and with the longest timeouts that ttl allows.
func Config(prefix string, ttl time.Duration, addrs ...string) redlock.Config {
	return redlock.Config{Addrs: addrs, Prefix: prefix, TTL: ttl, NodeTimeout: ttl / 4,
		ConnectTimeout: Patience / 4, Logger: slog.New(slog.DiscardHandler)}
}

// WithCluster returns cfg with a go-redis ClusterClient as its only node. The ClusterClient is
// closed when the test ends.
func WithCluster(tb testing.TB, cfg redlock.Config, options *redis.ClusterOptions) redlock.Config {
	client := redis.NewClusterClient(options)
	tb.Cleanup(func() { client.Close() })
	cfg.Addrs, cfg.Redis = nil, []redis.UniversalClient{client}
	return cfg
}

// Connect returns a client that is closed when the test ends.
func Connect(tb testing.TB, cfg redlock.Config) *redlock.Client {
	tb.Helper()
	client, err := redlock.New(cfg)
	Must(tb, err)
	tb.Cleanup(func() { client.Close() })
	return client
}

// Admitted is like Connect, and also ends the quarantine of the nodes.
func Admitted(tb testing.TB, cfg redlock.Config) *redlock.Client {
	tb.Helper()
	client := Connect(tb, cfg)
	Admit(tb, client)
	return client
}

// Admit ends the quarantine of the client's nodes.
func Admit(tb testing.TB, client *redlock.Client) {
	tb.Helper()
	Eventually(tb, "admit the nodes", func() error { return client.Admit(tb.Context()) })
}

// Lock waits for a lock.
func Lock(
	tb testing.TB, client *redlock.Client, name string, opts ...redlock.LockOption,
) *redlock.Lock {
	tb.Helper()
	ctx, cancel := context.WithTimeout(tb.Context(), Patience)
	defer cancel()
	lock, err := client.Lock(ctx, name, opts...)
	Must(tb, err)
	return lock
}

// Do sends a command that must succeed to a server, and returns the reply as text.
func Do(tb testing.TB, server *redisproc.Node, args ...any) string {
	tb.Helper()
	reply, err := server.Do(tb.Context(), args...)
	if err != nil {
		tb.Fatalf("%v at %s: %v", args, server.Addr(), err)
	}
	return fmt.Sprint(reply)
}

// Admission returns the dataset and the start of its quarantine, as the restart guard has stored
// them. The result changes whenever a new quarantine starts.
func Admission(tb testing.TB, server *redisproc.Node, prefix string) string {
	tb.Helper()
	return Do(tb, server, "HMGET", prefix+keyspace.Node, "id", "since")
}
