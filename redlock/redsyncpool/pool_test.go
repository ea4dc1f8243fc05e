package redsyncpool_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis"
	goredis "github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/testing/embedded"
	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/redlock/redsyncpool"
)

// clientsOf returns go-redis clients with default options, as users typically have.
func clientsOf(t *testing.T, addrs []string) (clients []*goredis.Client) {
	t.Helper()
	for _, addr := range addrs {
		client := goredis.NewClient(&goredis.Options{Addr: addr})
		t.Cleanup(func() { client.Close() })
		clients = append(clients, client)
	}
	return clients
}

func poolsOf(t *testing.T, clients ...*goredis.Client) []redis.Pool {
	t.Helper()
	pools, err := redsyncpool.New(clients...)
	if err != nil {
		t.Fatal(err)
	}
	return pools
}

// oneConn returns a connection to an embedded node.
func oneConn(t *testing.T) (redis.Conn, *goredis.Client) {
	t.Helper()
	client := clientsOf(t, embedded.ForTest(t, 1).Addrs())[0]
	c, err := poolsOf(t, client)[0].Get(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return c, client
}

func TestNewReportsAllInvalidClients(t *testing.T) {
	t.Parallel()
	if _, err := redsyncpool.New(); err == nil {
		t.Error("New without clients succeeded, want an error")
	}
	a := goredis.NewClient(&goredis.Options{Addr: "127.0.0.1:0"})
	t.Cleanup(func() { a.Close() })
	pools, err := redsyncpool.New(a, nil, a)
	if err == nil || pools != nil {
		t.Fatalf("got %v, %v; want no pools and an error", pools, err)
	}
	for _, want := range []string{"client 2 is nil", "clients 1 and 3 are the same"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("got %q, want %q in it", err, want)
		}
	}
}

// universal converts clients for Config.Redis.
func universal(clients []*goredis.Client) (all []goredis.UniversalClient) {
	for _, client := range clients {
		all = append(all, client)
	}
	return all
}

func TestPoolsUseTheClientsNodes(t *testing.T) {
	t.Parallel()
	addrs := embedded.ForTest(t, 3).Addrs()
	for name, cfg := range map[string]redlock.Config{
		"Addrs": {Addrs: addrs}, "Redis": {Redis: universal(clientsOf(t, addrs))},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg.TTL, cfg.NodeTimeout = time.Minute, 15*time.Second // the machine may be busy
			ours, err := redlock.New(cfg)
			if err != nil {
				t.Fatal(err)
			}
			defer ours.Close()
			admit(t, ours)
			theirs := redsync.New(redsyncpool.Pools(ours)...).NewMutex(name, redsync.WithTries(1),
				redsync.WithExpiry(5*time.Minute))
			if err := theirs.LockContext(t.Context()); err != nil {
				t.Fatal(err)
			}
			if _, err := ours.TryLock(t.Context(), name); !errors.Is(err, redlock.ErrHeld) {
				t.Errorf("redsync has it, and redlock got %v, want ErrHeld", err)
			}
			if _, err := theirs.UnlockContext(t.Context()); err != nil {
				t.Fatal(err)
			}
			if _, err := ours.TryLock(t.Context(), name); err != nil {
				t.Fatal(err)
			}
			if err := theirs.LockContext(t.Context()); err == nil {
				t.Error("redlock has it, and redsync got it, too")
			}
		})
	}
}

func TestPoolsWithoutRedisNodesFail(t *testing.T) {
	t.Parallel()
	inMemory, err := redlocktest.Start(t, 3).Client(redlock.Config{})
	if err != nil {
		t.Fatal(err)
	}
	for want, client := range map[string]*redlock.Client{
		"is not a Redis server": inMemory, "the client is nil": nil, "not created by redlock.New": {},
	} {
		pools := redsyncpool.Pools(client)
		err := redsync.New(pools...).NewMutex("k", redsync.WithTries(1)).Lock()
		if len(pools) == 0 || err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%d pools and %v, want an error with %q", len(pools), err, want)
		}
	}
}

func TestCommandsAnswerAsRedsyncExpects(t *testing.T) {
	t.Parallel()
	c, client := oneConn(t)
	value, err := c.Get("none")
	wantAnswer(t, "get of a missing key", value, err, "")
	ok, err := c.SetNX("k", "mine", time.Minute)
	wantAnswer(t, "set of a free name", ok, err, true)
	ok, err = c.SetNX("k", "other", time.Minute)
	wantAnswer(t, "set of a taken name", ok, err, false)
	value, err = c.Get("k")
	wantAnswer(t, "get", value, err, "mine")
	left, err := c.PTTL("k")
	if err != nil || left <= 0 || left > time.Minute {
		t.Errorf("pttl: %v, %v; want up to a minute", left, err)
	}
	ok, err = c.Set("k", "new")
	wantAnswer(t, "set", ok, err, true)
	if got := client.Get(t.Context(), "k").Val(); got != "new" {
		t.Errorf("the node has %q, want %q", got, "new")
	}
	if err := c.Close(); err != nil {
		t.Error(err)
	}
}

func wantAnswer[T comparable](t *testing.T, what string, got T, err error, want T) {
	t.Helper()
	if err != nil || got != want {
		t.Errorf("%s: got %v, %v; want %v", what, got, err, want)
	}
}

func TestSetNXWithoutExpiryIsRejected(t *testing.T) {
	t.Parallel()
	c, client := oneConn(t)
	if ok, err := c.SetNX("k", "v", 0); ok || err == nil {
		t.Errorf("got %v, %v; want an error", ok, err)
	}
	if n := client.Exists(t.Context(), "k").Val(); n != 0 {
		t.Error("the key was set")
	}
}

// newScript stands in for redis.NewScript, whose parameters differ between versions of redsync.
func newScript(keyCount int, text, hash string) *redis.Script {
	return &redis.Script{KeyCount: keyCount, Src: text, Hash: hash}
}

// A scriptLoader has the method that only newer versions of redsync require of a connection.
type scriptLoader interface{ ScriptLoad(*redis.Script) error }

func TestScriptsRunAfterScriptFlush(t *testing.T) {
	t.Parallel()
	c, client := oneConn(t)
	const text = "return KEYS[1] .. ARGV[1]"
	hash := client.ScriptLoad(t.Context(), text).Val()
	for what, tc := range map[string]struct {
		script *redis.Script
		args   []any
	}{
		"a fixed key count":   {newScript(1, text, hash), []any{"k", "v"}},
		"a leading key count": {newScript(-1, text, hash), []any{1, "k", "v"}},
	} {
		for _, flushed := range []bool{false, true} {
			if flushed {
				client.ScriptFlush(t.Context())
			}
			got, err := c.Eval(tc.script, tc.args...)
			wantAnswer(t, what, got, err, any("kv"))
		}
		client.ScriptFlush(t.Context())
		if err := c.(scriptLoader).ScriptLoad(tc.script); err != nil {
			t.Error(err)
		}
		if there := client.ScriptExists(t.Context(), hash).Val(); len(there) != 1 || !there[0] {
			t.Errorf("loaded: %v, want the script", there)
		}
	}
	nothing, err := c.Eval(newScript(1, "return redis.call('GET', KEYS[1])", "unknown"), "none")
	wantAnswer(t, "a script that returns nil", nothing, err, any(nil))
}

// redsync's own tests expect this of a pool.
func TestScriptLoadFillsInTheHash(t *testing.T) {
	t.Parallel()
	c, _ := oneConn(t)
	script := newScript(1, "return 7", "")
	if err := c.(scriptLoader).ScriptLoad(script); err != nil || len(script.Hash) != 40 {
		t.Fatalf("the hash is %q, error %v, want the script's", script.Hash, err)
	}
	got, err := c.Eval(script, "k")
	wantAnswer(t, "the loaded script", got, err, any(int64(7)))
}

func TestBadScriptArgumentsReturnAnError(t *testing.T) {
	t.Parallel()
	c, _ := oneConn(t)
	for what, tc := range map[string]struct {
		count int
		args  []any
	}{
		"too few keys":                     {2, []any{"k"}},
		"a number as a key":                {1, []any{7}},
		"no leading count":                 {-1, nil},
		"a name instead of the count":      {-1, []any{"k"}},
		"a negative count":                 {-1, []any{-2, "k"}},
		"a count above the number of keys": {-1, []any{3, "k"}},
	} {
		if got, err := c.Eval(newScript(tc.count, "return 1", "x"), tc.args...); err == nil {
			t.Errorf("%s: got %v, want an error", what, got)
		}
	}
}

// silentNode returns the address of a node that accepts connections and never answers, like a
// frozen node.
func silentNode(t *testing.T) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() }) // connections stay in the backlog, unread
	return listener.Addr().String()
}

// redis/go-redis #2145: a client with default options ignores the context, and waits for its own
// timeout on every retry.
func TestACommandEndsWithItsContext(t *testing.T) {
	t.Parallel()
	const never = -1
	client := goredis.NewClient(&goredis.Options{Addr: silentNode(t), ReadTimeout: never})
	t.Cleanup(func() { client.Close() })
	pool := poolsOf(t, client)[0]
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	c, err := pool.Get(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if ok, err := c.SetNX("k", "v", time.Minute); ok || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v, %v; want the context's error", ok, err)
	}
	if _, err := c.Get("k"); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("after the deadline: %v, want the context's error", err)
	}
}

// Without a context, only the client's own timeouts limit a command.
func TestNilContextIsAllowed(t *testing.T) {
	t.Parallel()
	client := clientsOf(t, embedded.ForTest(t, 1).Addrs())[0]
	var none context.Context // redsync allows it
	c, err := poolsOf(t, client)[0].Get(none)
	if err != nil {
		t.Fatal(err)
	}
	ok, err := c.SetNX("k", "v", time.Minute)
	wantAnswer(t, "set", ok, err, true)
}

// One node of three is silent: redsync still locks, extends, and unlocks. Each of its calls waits
// for that node until its timeout, so the timeout cannot be long enough for every machine.
func TestASilentMinorityCostsNoLock(t *testing.T) {
	t.Parallel()
	long.Test(t)
	addrs := append(embedded.ForTest(t, 2).Addrs(), silentNode(t))
	rs := redsync.New(poolsOf(t, clientsOf(t, addrs)...)...)
	const timeout = 3 * time.Second // enough for healthy nodes on a busy machine
	for i := range 2 {
		// redsync's Lock waits for 5 % of the expiry.
		m := rs.NewMutex(fmt.Sprint("job ", i), redsync.WithExpiry(20*timeout))
		if err := m.Lock(); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		if ok, err := m.ExtendContext(ctx); !ok {
			t.Errorf("extend: %v", err)
		}
		cancel()
		ctx, cancel = context.WithTimeout(t.Context(), timeout)
		if ok, err := m.UnlockContext(ctx); !ok {
			t.Errorf("unlock: %v", err)
		}
		cancel()
	}
}
