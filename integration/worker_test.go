package integration

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/integration/internal/monotonic"
	"github.com/quorumlock/quorumlock/redlock"
)

// This file is the worker process for TestHistories. Each worker has several clients that lock,
// check, extend and release at random. They print every step at once, so nothing is missing if the
// process is killed.

// A workerConfig is passed to a worker in an environment variable. The worker is the test binary
// itself.
type workerConfig struct {
	Addrs   []string
	Names   []string
	Clients []int // their numbers in the history
	Seed    uint64
	TTL     time.Duration
}

const workerVariable = "QUORUMLOCK_HISTORY_WORKER"

// TestHistoryWorker is the worker's main function. It returns when standard input is closed, so a
// worker never outlives the test.
func TestHistoryWorker(t *testing.T) {
	text := os.Getenv(workerVariable)
	if text == "" {
		return // not a worker of TestHistories
	}
	var cfg workerConfig
	if err := json.Unmarshal([]byte(text), &cfg); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		cancel()
	}()
	b := bufio.NewWriter(os.Stdout)
	var writing sync.Mutex
	write := func(e entry) {
		line, err := json.Marshal(e)
		if err != nil {
			panic(err)
		}
		writing.Lock()
		defer writing.Unlock()
		fmt.Fprintf(b, "entry %s\n", line)
		b.Flush()
	}
	var clients sync.WaitGroup
	for _, number := range cfg.Clients {
		client, err := redlock.New(redlock.Config{Addrs: cfg.Addrs, TTL: cfg.TTL,
			Identity: fmt.Sprint("client ", number), Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		b := &recordingClient{client: client, number: number, names: cfg.Names, write: write, ttl: cfg.TTL,
			random: rand.New(rand.NewPCG(cfg.Seed, uint64(number)))}
		clients.Go(func() {
			for ctx.Err() == nil {
				b.step(ctx)
			}
			client.Close()
		})
	}
	clients.Wait()
}

// A recordingClient records when it believes that it holds a lock.
type recordingClient struct {
	client *redlock.Client
	number int
	names  []string
	ttl    time.Duration
	random *rand.Rand
	write  func(entry)
}

// step tries to get a lock, and on success holds it for a while.
func (b *recordingClient) step(ctx context.Context) {
	name := b.names[b.random.IntN(len(b.names))]
	var opts []redlock.LockOption
	if b.random.IntN(3) == 0 {
		opts = append(opts, redlock.WithoutRenewal())
	}
	e := entry{Client: b.number, Name: name, Call: monotonic.Now()}
	l, err := b.try(ctx, name, opts)
	e.Return = monotonic.Now()
	if err != nil {
		e.Kind, e.Contended = kindFailed, errors.Is(err, redlock.ErrHeld)
		b.write(e)
		if e.Contended {
			b.idle(ctx, b.ttl/20)
		} else { // no quorum: wait, or it would fail thousands of times
			b.idle(ctx, b.ttl)
		}
		return
	}
	e.Kind, e.Token = kindAcquired, l.Token()
	b.write(e)
	b.hold(ctx, l, e)
}

func (b *recordingClient) try(
	ctx context.Context, name string, opts []redlock.LockOption,
) (*redlock.Lock, error) {
	if b.random.IntN(2) == 0 {
		return b.client.TryLock(ctx, name, opts...)
	}
	ctx, cancel := context.WithTimeout(ctx, b.ttl/2)
	defer cancel()
	return b.client.Lock(ctx, name, opts...)
}

// hold checks the lock repeatedly, extends it at random, and then releases it. Most holds are
// short, but some outlast the TTL.
func (b *recordingClient) hold(ctx context.Context, l *redlock.Lock, last entry) {
	checks := b.random.IntN(6)
	if b.random.IntN(10) == 0 {
		checks = 40
	}
	for ; ; checks-- {
		e := entry{Client: b.number, Kind: kindHeld, Name: last.Name, Token: last.Token, Call: monotonic.Now()}
		isHeld := l.Remaining() > 0
		if isHeld && b.random.IntN(6) == 0 && l.Extend(ctx) != nil {
			isHeld = l.Remaining() > 0
		}
		e.Return = monotonic.Now()
		if isHeld && checks > 0 {
			b.write(e)
			last = e
			b.idle(ctx, b.ttl/15)
			continue
		}
		if isHeld {
			b.write(e)
			last = e
			_ = l.Unlock(ctx)
		}
		e.Kind, e.Call, e.Return = kindEnded, last.Return, monotonic.Now()
		b.write(e)
		_ = l.Unlock(ctx)
		return
	}
}

// idle waits for a random time. It stands for work under the lock, or the pause between two
// attempts.
func (b *recordingClient) idle(ctx context.Context, limit time.Duration) {
	select {
	case <-time.After(time.Duration(b.random.Int64N(int64(limit)))):
	case <-ctx.Done():
	}
}

// readEntries reads a worker's output until it ends.
func readEntries(out io.Reader, got func(entry)) error {
	lines := bufio.NewScanner(out)
	for lines.Scan() {
		text, ok := strings.CutPrefix(lines.Text(), "entry ")
		if !ok {
			continue // output of the testing package
		}
		var e entry
		if err := json.Unmarshal([]byte(text), &e); err != nil {
			continue // truncated, because the worker was killed
		}
		got(e)
	}
	return lines.Err()
}
