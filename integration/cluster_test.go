package integration

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/moby/moby/client"
	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/testing/long"
)

// These tests check the fault injection itself, on which all other tests depend.

// sendTo sends a command to addr on a new connection. It waits long enough for a busy machine.
func sendTo(t *testing.T, addr string, command ...any) (any, error) {
	t.Helper()
	c := dial(addr)
	defer c.Close()
	return sendWith(t, c, faultTimeout, command...)
}

func dial(addr string) *redis.Client {
	return redis.NewClient(&redis.Options{Addr: addr, MaxRetries: -1, DialerRetries: 1,
		ReadTimeout: faultTimeout, ContextTimeoutEnabled: true})
}

func sendWith(t *testing.T, c *redis.Client, limit time.Duration, command ...any) (any, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	return c.Do(ctx, command...).Result()
}

func isTimeout(err error) bool {
	var timeout net.Error
	return errors.Is(err, context.DeadlineExceeded) || (errors.As(err, &timeout) && timeout.Timeout())
}

func TestNodeRestartsAtTheSameAddress(t *testing.T) {
	t.Parallel()
	long.Test(t)
	n := ForTest(t, 1, WithConfig("appendonly yes", "appendfsync always")).Nodes[0]
	addr := n.Addr()
	set := func() {
		if _, err := sendTo(t, addr, "SET", "k", "v"); err != nil {
			t.Fatal(err)
		}
	}
	for name, tc := range map[string]struct {
		end, start func() error
		want       any
	}{
		"stop, same data": {n.Stop, n.Start, "v"},
		"kill, same data": {n.Kill, n.Start, "v"},
		"stop, empty":     {n.Stop, n.StartEmpty, nil},
		"kill, empty":     {n.Kill, n.StartEmpty, nil},
	} {
		set()
		if err := tc.end(); err != nil {
			t.Fatal(err)
		}
		if _, err := sendTo(t, addr, "PING"); err == nil || isTimeout(err) {
			t.Errorf("%s: while it is down: %v, want a refusal", name, err)
		}
		if err := tc.start(); err != nil {
			t.Fatal(err)
		}
		got, err := sendTo(t, addr, "GET", "k")
		if got != tc.want || (err != nil && !errors.Is(err, redis.Nil)) {
			t.Errorf("%s: got %v, %v; want %v", name, got, err, tc.want)
		}
		if n.Addr() != addr {
			t.Errorf("%s: address %s, was %s", name, n.Addr(), addr)
		}
	}
}

// testcontainers/testcontainers-go #2694; speakeasy-api/gram 3331;
// redis-field-engineering/testcontainers-redis #20: a container was reported ready before its port
// was, and under load the port briefly pointed to another container. Here five nodes restart
// concurrently, and after each Start the right node must answer.
func TestNodeIsNeverMistakenForAnother(t *testing.T) {
	t.Parallel()
	long.Test(t)
	c := ForTest(t, 5, WithConfig("appendonly yes", "appendfsync always"))
	var running sync.WaitGroup
	for i, n := range c.Nodes {
		running.Go(func() {
			own := fmt.Sprint("node ", i)
			_, err := sendTo(t, n.Addr(), "SET", "who", own)
			ports := map[string]bool{}
			for range 6 {
				err = errors.Join(err, n.Kill(), n.Start())
				if got, askErr := sendTo(t, n.Addr(), "GET", "who"); got != own || askErr != nil {
					t.Errorf("at %s: got %v, %v; want %q", n.Addr(), got, askErr, own)
				}
				ports[n.mappedAddr] = true
			}
			if err != nil {
				t.Error(err)
			}
			t.Logf("%s was at %d ports", own, len(ports))
		})
	}
	running.Wait()
}

func TestNetworkFaultsHaveTheirEffect(t *testing.T) {
	t.Parallel()
	c := ForTest(t, 1)
	n := c.Nodes[0]
	other, err := c.NewProxies()
	if err != nil {
		t.Fatal(err)
	}
	for name, tc := range map[string]struct {
		fault func() error
		done  bool // the node executed the command
	}{
		"cut":           {n.Cut, false},
		"lost requests": {n.LoseRequests, false},
		"lost replies":  {n.LoseReplies, true},
		"paused":        {n.Pause, false},
	} {
		warm := dial(n.Addr()) // a new connection would first wait for the reply to HELLO
		t.Cleanup(func() { warm.Close() })
		if _, err := sendWith(t, warm, faultTimeout, "PING"); err != nil {
			t.Fatal(err)
		}
		if err := tc.fault(); err != nil {
			t.Fatal(err)
		}
		if _, err := sendWith(t, warm, time.Second, "SET", name, "v"); !isTimeout(err) {
			t.Errorf("%s: got %v, want a timeout", name, err)
		}
		if name != "paused" {
			if _, err := sendTo(t, other[0].Addr(), "PING"); err != nil {
				t.Errorf("%s: through the other proxy: %v", name, err)
			}
			if got, err := n.Do(t.Context(), "EXISTS", name); (got == int64(1)) != tc.done ||
				err != nil {
				t.Errorf("%s: the key exists: %v, %v; want %v", name, got, err, tc.done)
			}
		}
		if err := errors.Join(n.Heal(), n.Unpause()); err != nil {
			t.Fatal(err)
		}
		if _, err := sendTo(t, n.Addr(), "PING"); err != nil {
			t.Errorf("%s, healed: %v", name, err)
		}
	}
	if err := n.Slow(200*time.Millisecond, 0); err != nil {
		t.Fatal(err)
	}
	start := time.Now()
	if _, err := sendTo(t, n.Addr(), "PING"); err == nil &&
		time.Since(start) < 400*time.Millisecond {
		t.Errorf("slow by 200 ms each way: answered after %v", time.Since(start))
	}
	if err := errors.Join(n.Heal(), n.TruncateReplies(3)); err != nil {
		t.Fatal(err)
	}
	if _, err := sendTo(t, n.Addr(), "PING"); err == nil {
		t.Error("got no error for a truncated reply")
	}
	if err := errors.Join(n.Heal(), n.Drop()); err != nil {
		t.Fatal(err)
	}
	if _, err := sendTo(t, n.Addr(), "PING"); err != nil {
		t.Errorf("after the drop: %v", err)
	}
}

func TestTheClockStepsBothWays(t *testing.T) {
	t.Parallel()
	n := ForTest(t, 1, WithClock()).Nodes[0]
	lifetime := func() time.Duration {
		ms, err := n.Do(t.Context(), "PTTL", "k")
		if err != nil {
			t.Fatal(err)
		}
		return time.Duration(ms.(int64)) * time.Millisecond
	}
	if _, err := n.Do(t.Context(), "SET", "k", "v", "PX", 1000_000); err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct{ step, minTTL, maxTTL time.Duration }{
		{-time.Hour, time.Hour + 900*time.Second, time.Hour + 1000*time.Second},
		{time.Hour + 500*time.Second, 400 * time.Second, 500 * time.Second},
	} {
		if err := n.StepClock(tc.step); err != nil {
			t.Fatal(err)
		}
		if got := lifetime(); got < tc.minTTL || got > tc.maxTTL {
			t.Errorf("after %v: the key lives for %v, want %v to %v", tc.step, got, tc.minTTL,
				tc.maxTTL)
		}
	}
	if err := n.StepClock(time.Hour); err != nil {
		t.Fatal(err)
	}
	if got, err := n.Do(t.Context(), "EXISTS", "k"); got != int64(0) || err != nil {
		t.Errorf("an hour later the key exists: %v, %v", got, err)
	}
	if err := errors.Join(n.Kill(), n.Start()); err != nil {
		t.Fatal(err)
	}
	now, err := n.Do(t.Context(), "EVAL", "return redis.call('TIME')[1]", 0)
	if err != nil {
		t.Fatal(err)
	}
	ahead, err := time.ParseDuration(now.(string) + "s")
	if err != nil {
		t.Fatal(err)
	}
	if got := ahead - time.Duration(time.Now().UnixNano()); got < time.Hour {
		t.Errorf("after a restart the clock is %v ahead, want more than an hour", got)
	}
}

func TestNothingIsLeftAfterClose(t *testing.T) {
	t.Parallel()
	c := ForTest(t, 2)
	if err := c.Nodes[0].Pause(); err != nil {
		t.Fatal(err)
	}
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	for _, n := range c.Nodes {
		_, err := n.engine().ContainerInspect(t.Context(), n.container.ID,
			client.ContainerInspectOptions{})
		if err == nil || !strings.Contains(strings.ToLower(err.Error()), "no such container") {
			t.Errorf("%s: got %v, want no container", n.Addr(), err)
		}
	}
	if err := c.Nodes[1].Start(); err == nil {
		t.Error("a closed node can be started")
	}
}

// Ctrl-C can arrive at any point during a start.
func TestCanceledStartLeavesNoContainer(t *testing.T) {
	t.Parallel()
	image, err := findImage(t.Context())
	requireNodes(t, err)
	var starts sync.WaitGroup
	for i := range 20 {
		starts.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), time.Duration(i)*20*time.Millisecond)
			defer cancel()
			n, err := startNode(ctx, image, newSettings(nil))
			if err == nil {
				t.Logf("start %d finished before it was canceled", i)
			}
			if err := n.close(); err != nil {
				t.Error(err)
			}
			// The engine may still be creating a container for the canceled call.
			for range 10 {
				left, err := n.engine().ContainerList(t.Context(),
					client.ContainerListOptions{All: true,
						Filters: client.Filters{}.Add("label", nodeLabel+"="+n.id)})
				if err != nil || len(left.Items) > 0 {
					t.Errorf("canceled after %d x 20 ms: got %v, %v; want no container", i,
						left.Items, err)
					return
				}
				<-time.After(100 * time.Millisecond)
			}
		})
	}
	starts.Wait()
}

func TestErrorNamesAMissingImage(t *testing.T) {
	t.Parallel()
	_, err := engine()
	requireNodes(t, err)
	const image = "127.0.0.1:1/nowhere:1" // nothing listens there
	if err := ensureImage(image); err == nil || !strings.Contains(err.Error(), image) {
		t.Errorf("got %v, want an error with %q", err, image)
	}
}

func TestFailedStartReportsTheServerLog(t *testing.T) {
	t.Parallel()
	ForTest(t, 1) // skips the test if there is no engine
	c, err := Start(t.Context(), 1, WithConfig("no-such-setting 1"))
	if err == nil || c != nil {
		t.Fatalf("got %v, %v; want an error", c, err)
	}
	if !strings.Contains(err.Error(), "no-such-setting") {
		t.Errorf("got %q, want the server's error message", err)
	}
}
