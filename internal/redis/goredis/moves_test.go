package goredis_test

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/redis/goredis"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/logtest"
	"github.com/quorumlock/quorumlock/redlock"
)

// An address leads to a server. While it has none, a dial is never answered.
type address struct {
	server atomic.Pointer[oneThread]
	dials  atomic.Int64
}

func addressOf(server *oneThread) *address {
	a := new(address)
	a.server.Store(server)
	return a
}

func (a *address) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	a.dials.Add(1)
	if server := a.server.Load(); server != nil {
		return server.dial(ctx, network, addr)
	}
	<-ctx.Done()
	return nil, ctx.Err()
}

// partition silences the open connections, and for d also new ones.
func (a *address) partition(d time.Duration) {
	a.server.Swap(nil).work(time.Minute)
	time.AfterFunc(d, func() { a.server.Store(new(oneThread)) })
}

func through(dial redis.DialHook) nodeOpener {
	return func(t *testing.T, _ *oneThread) redisnode.Node {
		node, err := goredis.DialThrough(dial, redlock.DefaultTTL/4)
		if err != nil {
			t.Fatal(err)
		}
		return node
	}
}

// untilGranted asks for ten locks a second, and returns how long it took to get one.
func untilGranted(c *redlock.Client) time.Duration {
	began := time.Now()
	ctx, granted := context.WithTimeout(context.Background(), 20*time.Second)
	defer granted()
	for {
		go func() {
			if _, err := c.TryLock(ctx, time.Since(began).String()); err == nil {
				granted()
			}
		}()
		select {
		case <-ctx.Done():
			return time.Since(began)
		case <-time.After(100 * time.Millisecond):
		}
	}
}

func TestAClientReachesItsNodeSoonAfterAShortPartition(t *testing.T) {
	t.Parallel()
	// A shorter partition ends while requests still try the idle connections.
	for d := 750 * time.Millisecond; d < 2*time.Second; d += 300 * time.Millisecond {
		a := addressOf(new(oneThread))
		open := through(goredis.WithTCPRetries(a.dial))
		withClient(t, nil, open, func(c *redlock.Client, _ *logtest.Buffer) {
			time.Sleep(time.Second) // no login is in progress
			untilGranted(c)
			a.partition(d)
			if late := untilGranted(c) - d; late > 400*time.Millisecond {
				t.Errorf("got a lock %v after a partition of %v, want at most 400ms", late, d)
			}
		})
	}
}

func TestAHostThatNeverAnswersGetsFewAttempts(t *testing.T) {
	t.Parallel()
	a := addressOf(nil)
	open := through(goredis.WithTCPRetries(a.dial))
	withClient(t, nil, open, func(c *redlock.Client, _ *logtest.Buffer) {
		took := untilGranted(c)
		if rate := float64(a.dials.Load()) / took.Seconds(); rate > 10 {
			t.Errorf("got %.1f attempts a second, want at most 10", rate)
		}
	})
}

func TestOnlyOneAttemptOfADialStaysOpen(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var open atomic.Int64
		answersAt := time.Now().Add(time.Second)
		dial := goredis.WithTCPRetries(func(context.Context, string, string) (net.Conn, error) {
			time.Sleep(time.Until(answersAt))
			near, far := net.Pipe()
			open.Add(1)
			go func() {
				_, _ = far.Read(make([]byte, 1))
				open.Add(-1)
			}()
			return near, nil
		})
		conn, err := dial(t.Context(), "tcp", "127.0.0.1:1")
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		time.Sleep(time.Second)
		if got := open.Load(); got != 1 {
			t.Errorf("%d connections are open, want one", got)
		}
	})
}

func TestAServerThatFallsSilentDuringALoginIsLeft(t *testing.T) {
	t.Parallel()
	var armed atomic.Bool
	server := new(oneThread)
	a := addressOf(server)
	server.fault = func(words []string) string {
		if words[0] == "hello" && armed.Swap(false) {
			a.partition(time.Millisecond)
		}
		return ""
	}
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(2 * time.Minute) // let the goroutines of go-redis exit
		// Without background checks, which can overlap, the client has exactly one connection.
		c := clientOf(t, through(a.dial)(t, nil), redlock.Config{DisableRestartGuard: true})
		defer c.Close()
		untilGranted(c)
		time.Sleep(time.Second)
		armed.Store(true)
		server.work(450 * time.Millisecond) // so that the client needs another connection
		untilGranted(c)
		time.Sleep(10 * time.Millisecond)
		took := untilGranted(c)
		t.Logf("got a lock after %v", took)
		if armed.Load() || took > 3*time.Second {
			t.Errorf("want a login (missing: %v), and a lock within 3s", armed.Load())
		}
	})
}

func TestADemotedPrimaryGetsAWarningOnlyIfItsAddressStays(t *testing.T) {
	t.Parallel()
	for movesAfter, want := range map[time.Duration]int{10 * time.Second: 0, time.Minute: 1} {
		var state atomic.Pointer[serverState]
		state.Store(new(serverState))
		a := addressOf(&oneThread{
			fault: func(words []string) string { return state.Load().reply(words) }})
		withClient(t, nil, through(a.dial), func(c *redlock.Client, log *logtest.Buffer) {
			untilGranted(c)
			time.Sleep(time.Second)
			state.Store(new(badStates["replica"]))
			tryLocks(c, time.Second)
			time.Sleep(movesAfter)
			a.server.Store(new(oneThread))
			if took := untilGranted(c); took > 10*time.Second {
				t.Errorf("got no lock for %v after the address moved", took)
			}
			if got := strings.Count(log.String(), `advice="point the client`); got != want {
				t.Errorf("got %d warnings in %v, want %d:\n%s", got, movesAfter, want, log)
			}
		})
	}
}
