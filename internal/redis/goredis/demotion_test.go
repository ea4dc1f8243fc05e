package goredis_test

import (
	"context"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/redis/goredis"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/relay"
)

// An endpoint is an address that can move to another server, like a DNS name. Connections that
// exist stay where they are.
type endpoint struct {
	addr string
	to   atomic.Pointer[scriptedMember]
}

func startEndpoint(t *testing.T, to *scriptedMember) *endpoint {
	e := new(endpoint)
	e.to.Store(to)
	e.addr, _ = relay.Start(t, func(net.Conn) relay.Route {
		return relay.Route{Network: "tcp", Addr: e.to.Load().addr}
	})
	return e
}

// startPair returns an endpoint, the primary to which it leads, and another primary.
func startPair(t *testing.T) (e *endpoint, old, next *scriptedMember) {
	old, next = startScripted(t, 1).members[0], startScripted(t, 1).members[0]
	e = startEndpoint(t, old)
	_, port, _ := net.SplitHostPort(e.addr)
	for _, m := range []*scriptedMember{old, next} {
		m.answer("info", bulk("role:master\r\nrun_id:"+m.addr+"\r\nmaster_replid:a\r\n"))
		m.answer("cluster slots",
			"*1\r\n*3\r\n:0\r\n:16383\r\n*2\r\n"+bulk("127.0.0.1")+":"+port+"\r\n")
	}
	return e, old, next
}

// nodeKinds open a node in each way that Config offers.
var nodeKinds = map[string]func(t *testing.T, addr string) redisnode.Node{
	"address":        func(t *testing.T, addr string) redisnode.Node { return byAddress(t, addr) },
	"cluster client": func(t *testing.T, addr string) redisnode.Node { return byClient(t, addr) },
	"client": func(t *testing.T, addr string) redisnode.Node {
		client := redis.NewClient(&redis.Options{Addr: addr, Protocol: 2, PoolFIFO: true,
			DialTimeout: patience, ReadTimeout: patience, DisableIdentity: true})
		t.Cleanup(func() { client.Close() })
		return goredis.Wrap(client, addr, patience)
	},
}

// awaitDescribed calls Describe until m answers.
func awaitDescribed(t *testing.T, node redisnode.Node, m *scriptedMember) {
	t.Helper()
	for ctx := limited(t); ; time.Sleep(20 * time.Millisecond) {
		info, err := node.Describe(ctx)
		if info.RunID == m.addr {
			return
		}
		if ctx.Err() != nil {
			t.Fatalf("Describe: %+v, %v; want a reply from %s", info, err, m.addr)
		}
	}
}

func TestNodeLeavesADemotedServer(t *testing.T) {
	t.Parallel()
	replica := bulk("role:slave\r\nmaster_replid:a\r\n")
	for symptom, tc := range map[string]struct {
		command, reply string
		await          func(*testing.T, redisnode.Node, *scriptedMember)
	}{
		"handshake":       {"info", replica, awaitDescribed},
		"INFO of a batch": {"info", replica, awaitServedBy},
		"READONLY":        {"evalsha", "-READONLY replica\r\n", awaitServedBy},
		"MOVED to itself": {"evalsha", "-MOVED 0 ENDPOINT\r\n", awaitServedBy},
	} {
		for kind, open := range nodeKinds {
			t.Run(symptom+"/"+kind, func(t *testing.T) {
				t.Parallel()
				e, old, next := startPair(t)
				node := open(t, e.addr)
				var callers sync.WaitGroup
				for range 8 { // leaves idle connections
					callers.Go(func() { _ = node.Exec(limited(t), oneCall()) })
				}
				callers.Wait()
				old.answer(tc.command, strings.Replace(tc.reply, "ENDPOINT", e.addr, 1))
				_ = node.Exec(limited(t), oneCall()) // before the address moves
				e.to.Store(next)
				tc.await(t, node, next)
			})
		}
	}
}

func TestNodeLeavesAReplacedPrimary(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"address", "client"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			e, old, next := startPair(t)
			next.answer("info", bulk("role:master\r\nrun_id:"+next.addr+"\r\nmaster_replid:b\r\n"))
			node := nodeKinds[kind](t, e.addr)
			awaitDescribed(t, node, old)
			e.to.Store(next)
			node.(redisnode.Redialer).Leave(limited(t), "a")
			if info, err := node.Describe(limited(t)); info.RunID != next.addr {
				t.Errorf("got a reply from %q, %v; want one from %s", info.RunID, err, next.addr)
			}
		})
	}
}

func TestSubscriptionLeavesADemotedServer(t *testing.T) {
	t.Parallel()
	e, old, next := startPair(t)
	node := byAddress(t, e.addr)
	awaitDescribed(t, node, old)
	atOld, reachedOld := context.WithCancel(limited(t))
	atNext, reachedNext := context.WithCancel(limited(t))
	listener := node.Listen(func(event redisnode.Event) {
		switch event.Payload {
		case old.addr:
			reachedOld()
		case next.addr:
			reachedNext()
		}
	})
	defer listener.Close()
	listener.Subscribe("free")
	<-atOld.Done()
	old.answer("info", bulk("role:slave\r\nmaster_replid:a\r\n"))
	e.to.Store(next)
	awaitDescribed(t, node, next)
	if <-atNext.Done(); atNext.Err() != context.Canceled {
		t.Error("the subscription is still at the demoted server")
	}
}
