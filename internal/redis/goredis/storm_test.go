package goredis_test

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/goredis"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/sealed/wiring"
	"github.com/quorumlock/quorumlock/redlock"
)

// A oneThread is a server in virtual time that grants every lock. Like Redis, it does one thing at
// a time, so each TLS handshake delays all replies.
type oneThread struct {
	handshake time.Duration
	roundTrip time.Duration // 0 means half a millisecond
	made      atomic.Int64

	ignoresDials atomic.Bool // a dial that begins meanwhile never gets an answer

	// fault may replace the reply to a command. A reply that ends with hangUp closes the connection.
	fault func(words []string) string
	// cost returns how long a command takes. If it is nil, each takes 20 µs.
	cost func(words []string, startsPipeline bool) time.Duration

	mu        sync.Mutex
	busyUntil time.Time
}

// work queues a piece of work, and returns when its result reaches the client.
func (s *oneThread) work(d time.Duration) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.busyUntil = time.Now().Add(max(time.Until(s.busyUntil), 0) + d)
	return s.busyUntil.Add(cmp.Or(s.roundTrip, 500*time.Microsecond))
}

func (s *oneThread) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	s.made.Add(1)
	if s.ignoresDials.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	select {
	case <-time.After(time.Until(s.work(s.handshake))):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	near, far := net.Pipe()
	go s.serve(far)
	return near, nil
}

func (s *oneThread) serve(conn net.Conn) {
	writes := make(chan func(), 256)
	defer close(writes)
	go func() {
		for write := range writes {
			write()
		}
	}()
	isDead := false // only for the writes
	for r := bufio.NewReader(conn); ; {
		startsPipeline := r.Buffered() == 0
		words := readCommand(r)
		if len(words) == 0 {
			return
		}
		cost := 20 * time.Microsecond
		if s.cost != nil {
			cost = s.cost(words, startsPipeline)
		}
		at := s.work(cost)
		writes <- func() {
			time.Sleep(time.Until(at))
			if isDead {
				return
			}
			reply, isLast := strings.CutSuffix(s.reply(words), hangUp)
			if reply == fallSilent {
				isDead = true
				return
			}
			_, _ = io.WriteString(conn, reply)
			if isLast {
				conn.Close()
			}
		}
	}
}

const (
	hangUp     = "<close>"
	fallSilent = "<silence>" // the connection stays open, and never answers again
)

func (s *oneThread) reply(words []string) string {
	if s.fault == nil {
		return grant(words)
	}
	return cmp.Or(s.fault(words), grant(words))
}

func readCommand(r *bufio.Reader) (words []string) {
	length := func() int {
		line, _ := r.ReadString('\n')
		n, _ := strconv.Atoi(strings.Trim(line, "*$\r\n"))
		return n
	}
	for range length() {
		word := make([]byte, length()+2)
		if _, err := io.ReadFull(r, word); err != nil {
			return nil
		}
		words = append(words, string(word[:len(word)-2]))
	}
	return words
}

func grant(words []string) string {
	switch words[0] {
	case "ping":
		return bulk(words[len(words)-1])
	case "info":
		return bulk("run_id:1\r\nrole:master\r\nmaster_replid:1\r\nmaxmemory_policy:noeviction\r\n")
	case "subscribe":
		return "*3\r\n" + bulk("subscribe") + bulk(words[1]) + ":1\r\n"
	case "evalsha":
		now := fmt.Sprint(" ", time.Now().Unix(), " ", time.Now().Nanosecond()/1000)
		if words[1] == script.Admit.SHA {
			return bulk("=" + now + " 1 0 10000 0")
		}
		heads := map[*script.Script]string{
			script.Acquire: now + " 0 0 0", script.Extend: now, script.Release: ""}
		keys, _ := strconv.Atoi(words[2])
		for s, head := range heads {
			switch words[1] {
			case s.SHA:
				return bulk("+" + head)
			case s.Many.SHA:
				locks := 1 + (keys-s.Keys)/s.Many.OwnKeys
				return fmt.Sprintf("*%d\r\n", locks+1) + bulk(head) + strings.Repeat(bulk("+"), locks)
			}
		}
		return bulk("0")
	}
	return "-ERR unknown command\r\n"
}

// A storm is a fleet whose server stalls twice, 20 s apart. Each client holds one lock with the
// default TTL, and takes five short ones a second.
type storm struct {
	clients               int
	handshake, ttl, stall time.Duration
	roundTrip             time.Duration
}

type damage struct {
	connections, failedCalls, lostLocks int64
	lastFailure                         time.Duration // after the second stall; at most 20 s
}

func (s storm) play(t *testing.T, seed uint64) (d damage) {
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(2 * time.Minute) // let the goroutines of go-redis exit
		server := &oneThread{handshake: s.handshake, roundTrip: s.roundTrip}
		ctx, stop := context.WithCancel(t.Context())
		var all sync.WaitGroup
		var failed, failedAt atomic.Int64
		var held []*redlock.Lock
		for i := range s.clients {
			c := stormClient(t, server)
			defer c.Close()
			l, err := c.TryLock(t.Context(), "long")
			if err != nil {
				t.Fatal(err)
			}
			held = append(held, l)
			random := rand.New(rand.NewPCG(seed, uint64(i)))
			all.Go(func() {
				for n := 0; ctx.Err() == nil; n++ {
					all.Go(func() {
						l, err := c.TryLock(t.Context(), fmt.Sprint(n), redlock.WithTTL(s.ttl))
						if err != nil || l.Unlock(t.Context()) != nil {
							failed.Add(1)
							failedAt.Store(time.Now().UnixNano())
						}
					})
					time.Sleep(time.Duration(random.Int64N(int64(400 * time.Millisecond))))
				}
			})
			time.Sleep(3300 * time.Millisecond / time.Duration(s.clients))
		}
		server.made.Store(0)
		var thawed time.Time
		for range 2 {
			server.work(s.stall)
			thawed = time.Now().Add(s.stall)
			time.Sleep(s.stall + 20*time.Second)
		}
		d = damage{connections: server.made.Load(), failedCalls: failed.Load(),
			lastFailure: max(time.Unix(0, failedAt.Load()).Sub(thawed), 0).Round(time.Second / 10)}
		for _, l := range held {
			if l.Context().Err() != nil {
				d.lostLocks++
			}
		}
		stop()
		all.Wait()
	})
	t.Logf("%+v", d)
	return d
}

func pooledNode(t *testing.T, server *oneThread) redisnode.Node {
	node, err := goredis.DialThrough(server.dial, redlock.DefaultTTL/4)
	if err != nil {
		t.Fatal(err)
	}
	return node
}

func stormClient(t *testing.T, server *oneThread) *redlock.Client {
	return clientWith(t, server, redlock.Config{DisableRestartGuard: true})
}

func clientWith(t *testing.T, server *oneThread, cfg redlock.Config) *redlock.Client {
	return clientOf(t, pooledNode(t, server), cfg)
}

func clientOf(t *testing.T, node redisnode.Node, cfg redlock.Config) *redlock.Client {
	cfg.Logger = slog.New(slog.DiscardHandler)
	c, err := redlock.New(wiring.On(cfg, []redisnode.Node{node}, clock.System{}))
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// Twenty clients whose handshakes take 10 ms stand for a hundred whose handshakes take 2 ms.
func TestReplacingConnectionsDoesNotProlongAStall(t *testing.T) {
	t.Parallel()
	s := storm{clients: 20, handshake: 10 * time.Millisecond, ttl: time.Second,
		stall: 700 * time.Millisecond}
	for _, s.roundTrip = range []time.Duration{0, 70 * time.Millisecond} {
		if d := s.play(t, 1); d.lastFailure > 3*time.Second {
			t.Errorf("%v away: calls still failed %v after the stall, want at most 3s", s.roundTrip,
				d.lastFailure)
		}
	}
}

// These forty clients stand for two hundred. QUORUMLOCK_FULL_SIZE=1 runs that many.
func TestDialsDuringAStallCostNoHeldLock(t *testing.T) {
	t.Parallel()
	s := storm{clients: 40, handshake: 10 * time.Millisecond, ttl: redlock.DefaultTTL,
		stall: 3 * time.Second}
	if os.Getenv("QUORUMLOCK_FULL_SIZE") != "" {
		s.clients = 200
		s.handshake = 2 * time.Millisecond
	}
	for _, s.roundTrip = range []time.Duration{0, 5 * time.Millisecond} {
		if d := s.play(t, 1); d.lostLocks > 0 {
			t.Errorf("%v away: %d locks were lost beside %d new connections, want none", s.roundTrip,
				d.lostLocks, d.connections)
		}
	}
}

// Dials that time out must not keep a server busy for ever. These twenty clients stand for four
// hundred whose handshakes take 2 ms.
func TestAServerRecoversFromALongStall(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Hour) // let the backlog and the goroutines of go-redis end
		server := &oneThread{handshake: 40 * time.Millisecond}
		var clients []*redlock.Client
		for range 20 {
			c := stormClient(t, server)
			defer c.Close()
			if _, err := c.TryLock(t.Context(), "long"); err != nil {
				t.Fatal(err)
			}
			clients = append(clients, c)
		}
		server.work(15 * time.Second)
		time.Sleep(5 * time.Minute)
		if _, err := clients[0].TryLock(t.Context(), "later"); err != nil {
			t.Errorf("five minutes and %d connections later: %v", server.made.Load(), err)
		}
	})
}

// For 5.5 s, a proxy accepts connections that it never serves. The lock is valid for 3 s longer.
func TestABusyClientKeepsItsLockBehindABrieflySilentProxy(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(2 * time.Minute) // let the goroutines of go-redis exit
		server := &oneThread{}
		server.fault = func([]string) string {
			if server.ignoresDials.Load() {
				return hangUp
			}
			return ""
		}
		c := stormClient(t, server)
		defer c.Close()
		l, err := c.TryLock(t.Context(), "long")
		if err != nil {
			t.Fatal(err)
		}
		server.ignoresDials.Store(true)
		time.AfterFunc(5500*time.Millisecond, func() { server.ignoresDials.Store(false) })
		for began := time.Now(); time.Since(began) < redlock.DefaultTTL; {
			short, _ := c.TryLock(t.Context(), "short") // fails while the proxy is silent
			_ = short.Unlock(t.Context())
			time.Sleep(20 * time.Millisecond)
		}
		if err := context.Cause(l.Context()); err != nil {
			t.Errorf("after %d dials: %v, want the lock held", server.made.Load(), err)
		}
	})
}
