package goredis_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2/server"
	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/goredis"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

const (
	tagged   = "{06S}:" // slot 0
	patience = 30 * time.Second
)

// A scriptedCluster is a few servers on loopback that answer like the members of a Redis Cluster.
// One of them owns all slots. It answers each script with its own address.
type scriptedCluster struct {
	members []*scriptedMember

	mu    sync.Mutex // guards owner and the state of the members
	owner *scriptedMember
}

type scriptedMember struct {
	cluster *scriptedCluster
	addr    string
	port    int // a server that is closing no longer has an address, but may still answer

	replies  map[string]string // raw replies that replace the usual ones, by command
	received map[string]int    // by command
}

// noReply makes a member ignore a command.
const noReply = ""

func startScripted(t *testing.T, members int) *scriptedCluster {
	t.Helper()
	c := new(scriptedCluster)
	for range members {
		s, err := server.NewServer("127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(s.Close)
		m := &scriptedMember{cluster: c, addr: s.Addr().String(), port: s.Addr().Port,
			replies: make(map[string]string), received: make(map[string]int)}
		s.SetPreHook(m.serve)
		c.members = append(c.members, m)
	}
	c.setOwner(c.members[0])
	return c
}

func (c *scriptedCluster) setOwner(m *scriptedMember) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.owner = m
}

// answer sets the raw reply to a command, such as "info" or "cluster slots".
func (m *scriptedMember) answer(command, reply string) {
	m.cluster.mu.Lock()
	defer m.cluster.mu.Unlock()
	m.replies[command] = reply
}

func (m *scriptedMember) count(command string) int {
	m.cluster.mu.Lock()
	defer m.cluster.mu.Unlock()
	return m.received[command]
}

func (m *scriptedMember) serve(peer *server.Peer, command string, args ...string) bool {
	if command = strings.ToLower(command); command == "cluster" {
		command += " " + strings.ToLower(args[0])
	}
	m.cluster.mu.Lock()
	m.received[command]++
	reply, replaced := m.replies[command]
	if !replaced {
		reply = m.usualReply(command, args)
	}
	m.cluster.mu.Unlock()
	peer.WriteRaw(reply)
	return true
}

func (m *scriptedMember) usualReply(command string, args []string) (reply string) {
	c := m.cluster
	switch command {
	case "ping":
		return "+PONG\r\n"
	case "info":
		return bulk("role:master\r\ncluster_enabled:1\r\nmaster_replid:" + m.addr + "\r\n")
	case "evalsha", "get":
		if m != c.owner {
			return "-MOVED 0 " + c.owner.addr + "\r\n"
		}
		return bulk(m.addr)
	case "cluster slots":
		reply = fmt.Sprintf("*1\r\n*%d\r\n:0\r\n:16383\r\n%s", 2+len(c.members), c.owner.entry())
		for _, other := range c.members {
			if other != c.owner {
				reply += other.entry()
			}
		}
		return reply
	case "subscribe":
		for _, channel := range args {
			reply += "*3\r\n" + bulk("subscribe") + bulk(channel) + ":1\r\n"
			reply += "*3\r\n" + bulk("message") + bulk(channel) + bulk(m.addr)
		}
		return reply
	}
	return "-ERR unknown command\r\n"
}

// entry returns the member as CLUSTER SLOTS lists it.
func (m *scriptedMember) entry() string {
	return fmt.Sprintf("*3\r\n%s:%d\r\n%s", bulk("127.0.0.1"), m.port, bulk(m.addr))
}

func bulk(text string) string { return fmt.Sprintf("$%d\r\n%s\r\n", len(text), text) }

// An opener makes a node for the cluster that has a member at addr.
type opener func(t *testing.T, addr string) *goredis.ClusterNode

func byAddress(t *testing.T, addr string) *goredis.ClusterNode {
	t.Helper()
	return dialTagged(t, addr, patience)
}

func dialTagged(t *testing.T, addr string, timeout time.Duration) *goredis.ClusterNode {
	t.Helper()
	node, err := goredis.DialForPrefix(addr, tagged, nil, timeout, 2*patience)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { node.Close() })
	return node.(*goredis.ClusterNode)
}

func byClient(t *testing.T, addr string) *goredis.ClusterNode {
	client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{addr}, Protocol: 2,
		DialerRetries: 1, DialTimeout: patience, ReadTimeout: patience, DisableIdentity: true})
	node := goredis.WrapCluster(client, "cluster", tagged, patience, patience)
	t.Cleanup(func() { node.Close(); client.Close() })
	return node
}

// bothWays runs a test with a node made from an address, and with one made from a ClusterClient.
func bothWays(t *testing.T, test func(t *testing.T, open opener)) {
	for name, open := range map[string]opener{"address": byAddress, "client": byClient} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, open)
		})
	}
}

// oneCall returns a batch with one script, followed by INFO.
func oneCall() *redisnode.Batch {
	command := &script.Command{Script: script.Writable, Key: tagged, Own: []any{tagged, tagged}}
	return &redisnode.Batch{Calls: []redisnode.Call{{Command: command}}, WantReplication: true}
}

func limited(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

// wantServedBy sends one batch, and fails the test unless m answers both the script and INFO.
func wantServedBy(t *testing.T, node redisnode.Node, m *scriptedMember) {
	t.Helper()
	wantServedWithin(limited(t), t, node, m)
}

func wantServedWithin(ctx context.Context, t *testing.T, node redisnode.Node, m *scriptedMember) {
	t.Helper()
	batch := oneCall()
	err := node.Exec(ctx, batch)
	info := redisinfo.ParseReplication(batch.Replication).Identity
	if call := batch.Calls[0]; err != nil || call.Reply != m.addr || info != m.addr ||
		batch.Server != m.addr {
		t.Fatalf("error %v; script: %q, %v; INFO of %q; Server %q; want all from %s", err,
			call.Reply, call.Err, info, batch.Server, m.addr)
	}
}

// awaitServedBy sends batches until m answers one.
func awaitServedBy(t *testing.T, node redisnode.Node, m *scriptedMember) {
	t.Helper()
	for ctx := limited(t); ; time.Sleep(20 * time.Millisecond) {
		batch := oneCall()
		err := node.Exec(ctx, batch)
		if err == nil && batch.Calls[0].Reply == m.addr {
			return
		}
		if ctx.Err() != nil {
			t.Fatalf("last batch: %v, %+v at %s; want a reply from %s", err, batch.Calls[0],
				batch.Server, m.addr)
		}
	}
}
