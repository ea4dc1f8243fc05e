package goredis_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/redis/goredis"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

func TestClusterFirstCallReachesThePrimary(t *testing.T) {
	t.Parallel()
	bothWays(t, func(t *testing.T, open opener) {
		c := startScripted(t, 2)
		primary, other := c.members[0], c.members[1]
		wantServedBy(t, open(t, other.addr), primary)
		info, err := open(t, other.addr).Describe(limited(t))
		if err != nil || info.Server != primary.addr || !info.FollowsSlot ||
			!strings.Contains(info.Info, primary.addr) {
			t.Errorf("Describe: %+v, %v; want that of %s", info, err, primary.addr)
		}
	})
}

func TestClusterRepeatsARedirectedBatch(t *testing.T) {
	t.Parallel()
	bothWays(t, func(t *testing.T, open opener) {
		c := startScripted(t, 2)
		node := open(t, c.members[0].addr)
		wantServedBy(t, node, c.members[0])
		node.Fresh()
		c.setOwner(c.members[1])
		wantServedBy(t, node, c.members[1])
		if !node.Fresh() {
			t.Error("Fresh is false after a move")
		}
	})
}

func TestClusterLeavesAFormerPrimary(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(old *scriptedMember){
		"CLUSTERDOWN": func(m *scriptedMember) { m.answer("evalsha", "-CLUSTERDOWN down\r\n") },
		"READONLY":    func(m *scriptedMember) { m.answer("evalsha", "-READONLY replica\r\n") },
		"replica": func(m *scriptedMember) {
			m.answer("evalsha", bulk("stale"))
			m.answer("info", bulk("role:slave\r\nmaster_replid:a\r\n"))
		},
		// The server keeps its port, which another test could otherwise get.
		"failure": func(m *scriptedMember) { m.answer("evalsha", "garbage\r\n") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			bothWays(t, func(t *testing.T, open opener) {
				c := startScripted(t, 2)
				node := open(t, c.members[1].addr)
				wantServedBy(t, node, c.members[0])
				change(c.members[0])
				c.setOwner(c.members[1])
				awaitServedBy(t, node, c.members[1])
			})
		})
	}
}

func TestClusterLookupSkipsSilentMembers(t *testing.T) {
	t.Parallel()
	c := startScripted(t, 3)
	node := dialTagged(t, c.members[1].addr, 10*time.Millisecond)
	wantServedBy(t, node, c.members[0])
	c.members[0].answer("cluster slots", noReply)
	c.members[1].answer("cluster slots", noReply)
	c.setOwner(c.members[2])
	wantServedBy(t, node, c.members[2])
}

func TestClusterLookupIgnoresAnotherCluster(t *testing.T) {
	t.Parallel()
	c, stranger := startScripted(t, 2), startScripted(t, 1).members[0]
	old, seed := c.members[0], c.members[1]
	node := byAddress(t, seed.addr)
	wantServedBy(t, node, old)
	old.answer("cluster slots", "*1\r\n*3\r\n:0\r\n:16383\r\n"+stranger.entry())
	c.setOwner(seed)
	wantServedBy(t, node, seed)
}

func TestClusterNeverFollowsASK(t *testing.T) {
	t.Parallel()
	bothWays(t, func(t *testing.T, open opener) {
		c := startScripted(t, 2)
		source, target := c.members[0], c.members[1]
		source.answer("evalsha", "-ASK 0 "+target.addr+"\r\n")
		batch := oneCall()
		err := open(t, source.addr).Exec(limited(t), batch)
		if sent := target.count("evalsha"); err != nil || sent != 0 ||
			!redisnode.IsMigrating(batch.Calls[0].Err) {
			t.Errorf("got %v, %v and %d scripts at the target; want ASK and none", err,
				batch.Calls[0].Err, sent)
		}
	})
}

func TestClusterSendsAPinnedBatchNowhereElse(t *testing.T) {
	t.Parallel()
	bothWays(t, func(t *testing.T, open opener) {
		c := startScripted(t, 2)
		old, next := c.members[0], c.members[1]
		node := open(t, old.addr)
		wantServedBy(t, node, old)
		c.setOwner(next)
		batch := oneCall()
		batch.OnlyAt = old.addr
		err := node.Exec(limited(t), batch)
		if sent := next.count("evalsha"); err != nil || sent != 0 || batch.Calls[0].Err == nil ||
			!strings.Contains(batch.Replication, next.addr) {
			t.Errorf("got %v, %+v and %d scripts at %s; want only its INFO", err, batch, sent,
				next.addr)
		}
	})
}

func TestClusterSubscriptionMovesWithTheSlot(t *testing.T) {
	t.Parallel()
	bothWays(t, func(t *testing.T, open opener) {
		c := startScripted(t, 2)
		node := open(t, c.members[0].addr)
		events := make(chan redisnode.Event, 1000)
		listener := node.Listen(func(e redisnode.Event) { events <- e })
		defer listener.Close()
		await := func(want redisnode.Event) {
			t.Helper()
			for ctx := limited(t); ; {
				select {
				case e := <-events:
					if e == want {
						return
					}
					if e.Channel == "dropped" && e.Payload == c.members[1].addr {
						t.Errorf("got %+v on a channel that was given up", e)
					}
				case <-ctx.Done():
					t.Fatalf("no event %+v", want)
				}
			}
		}
		greeting := redisnode.Event{Kind: redisnode.Published, Channel: "kept",
			Payload: c.members[0].addr}
		listener.Subscribe("kept")
		await(greeting)
		c.members[0].answer("unsubscribe", noReply)
		listener.Subscribe("dropped")
		listener.Unsubscribe("dropped")

		c.setOwner(c.members[1])
		awaitServedBy(t, node, c.members[1])
		await(redisnode.Event{Kind: redisnode.Broken})
		await(redisnode.Event{Kind: redisnode.Subscribed, Channel: "kept"})
		greeting.Payload = c.members[1].addr
		await(greeting)
	})
}

func TestClusterWithOneRangeForEachSlot(t *testing.T) {
	t.Parallel()
	c := startScripted(t, 2)
	var reply strings.Builder
	reply.WriteString("*16384\r\n")
	for slot := range 16384 {
		fmt.Fprintf(&reply, "*3\r\n:%d\r\n:%d\r\n%s", slot, slot, c.members[slot%2].entry())
	}
	c.members[1].answer("cluster slots", reply.String())
	// Parsing this reply takes CPU time, so any time limit would test the load of the machine.
	node, err := goredis.DialForPrefix(c.members[1].addr, tagged, nil, time.Hour, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	wantServedWithin(t.Context(), t, node, c.members[0])
}

func TestClusterMalformedSlotsCostAVote(t *testing.T) {
	t.Parallel()
	const all = "*1\r\n*3\r\n:0\r\n:16383\r\n"
	host := bulk("127.0.0.1")
	for name, reply := range map[string]string{
		"error":           "-NOPERM no\r\n",
		"nil":             "*-1\r\n",
		"text":            bulk("slots"),
		"map":             "%1\r\n*0\r\n*0\r\n",
		"no ranges":       "*0\r\n",
		"negative count":  "*-2\r\n",
		"huge count":      "*9000000000000000000\r\n",
		"too many ranges": "*16385\r\n",
		"huge range":      "*1\r\n*2000000000\r\n",
		"nil range":       "*1\r\n*-1\r\n",
		"no members":      "*1\r\n*2\r\n:0\r\n:16383\r\n",
		"negative slot":   "*1\r\n*3\r\n:-1\r\n:5\r\n*2\r\n" + host + ":1\r\n",
		"slot too large":  "*1\r\n*3\r\n:0\r\n:16384\r\n*2\r\n" + host + ":1\r\n",
		"reversed range":  "*1\r\n*3\r\n:5\r\n:0\r\n*2\r\n" + host + ":1\r\n",
		"other slots":     "*1\r\n*3\r\n:1\r\n:5\r\n*2\r\n" + host + ":1\r\n",
		"empty member":    all + "*0\r\n",
		"unknown host":    all + "*2\r\n" + bulk("?") + ":1\r\n",
		"escapes in host": all + "*2\r\n" + bulk("\x1b[2J") + ":1\r\n",
		"port too large":  all + "*2\r\n" + host + ":65536\r\n",
		"port as text":    all + "*2\r\n" + host + bulk("one"),
		"huge metadata":   all + "*4\r\n" + host + ":1\r\n" + bulk("id") + "%2000000000\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			seed := startScripted(t, 1).members[0]
			seed.answer("cluster slots", reply)
			node := byAddress(t, seed.addr)
			_, err := node.Describe(limited(t))
			if err == nil || redisnode.IsErrorReply(err) ||
				!strings.Contains(err.Error(), "CLUSTER SLOTS at "+seed.addr) {
				t.Errorf("got %v, want a failure that names the command and the member", err)
			}
		})
	}
}

// go-redis parses the reply for a user's client, and panics on this one.
func TestClusterClientPanicCostsAVote(t *testing.T) {
	t.Parallel()
	c := startScripted(t, 1)
	m := c.members[0]
	node := byClient(t, m.addr)
	wantServedBy(t, node, m)
	m.answer("cluster slots", "*9000000000000000000\r\n")
	m.answer("evalsha", "-MOVED 0 "+m.addr+"\r\n")
	nodes := map[string]redisnode.Node{"reload": node, "first": byClient(t, m.addr)}
	timeout := time.Minute
	for range 50 { // a reload in the background would crash the process meanwhile
		for name, node := range nodes {
			batch := oneCall()
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			if err := node.Exec(ctx, batch); err == nil && batch.Calls[0].Err == nil {
				t.Errorf("%s: got %+v, want an error", name, batch.Calls[0])
			}
			cancel()
		}
		timeout = 50 * time.Millisecond // after a panic, go-redis 9.24 lets each reload time out
	}
}

func TestClusterMalformedNodesCostAVote(t *testing.T) {
	t.Parallel()
	for _, reply := range []string{"*1\r\n:1\r\n", "$-2\r\n", "$9000000000000000000\r\n", "$-1\r\n",
		"-NOPERM no\r\n", bulk("\x00 myself")} {
		m := startScripted(t, 1).members[0]
		m.answer("cluster nodes", reply)
		batch := &redisnode.Batch{WantMembers: true, WantReplication: true}
		err := byAddress(t, m.addr).Exec(limited(t), batch)
		members, ok := redisinfo.ParseMembers(batch.Members)
		if ok || m.count("cluster nodes") != 1 {
			t.Errorf("%q: got %+v, %v; want one request and no members", reply, members, err)
		}
	}
}

func TestPlainServerGetsNoClusterCommand(t *testing.T) {
	t.Parallel()
	m := startScripted(t, 1).members[0]
	m.answer("info", bulk("role:slave\r\ncluster_enabled:0\r\nmaster_replid:a\r\n"))
	node := byAddress(t, m.addr)
	for _, reply := range []string{"-READONLY replica\r\n", "garbage\r\n", bulk("+")} {
		m.answer("evalsha", reply)
		_ = node.Exec(limited(t), oneCall())
		if info, err := node.Describe(limited(t)); err != nil || info.FollowsSlot {
			t.Errorf("Describe: %+v, %v; want a plain server", info, err)
		}
	}
	err := node.WithClient(func(client redis.UniversalClient) error {
		if _, plain := client.(*redis.Client); !plain {
			return fmt.Errorf("got a %T, want a plain client", client)
		}
		return nil
	})
	if sent := m.count("cluster slots"); err != nil || sent != 0 {
		t.Errorf("%v; CLUSTER SLOTS was sent %d times", err, sent)
	}
}

func TestClusterServesOtherUsersAtAnyMember(t *testing.T) {
	t.Parallel()
	bothWays(t, func(t *testing.T, open opener) {
		c := startScripted(t, 2)
		for _, m := range c.members {
			m.answer("command", "*0\r\n")
		}
		var got string
		node := open(t, c.members[1].addr)
		err := node.WithClient(func(client redis.UniversalClient) (err error) {
			got, err = client.Get(limited(t), "any").Result()
			return err
		})
		if want := c.members[0].addr; err != nil || got != want {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	})
}

func TestClusterCloseEndsALookup(t *testing.T) {
	t.Parallel()
	m := startScripted(t, 1).members[0]
	m.answer("cluster slots", noReply)
	node, ctx := byAddress(t, m.addr), limited(t)
	go func() {
		for m.count("cluster slots") == 0 && ctx.Err() == nil {
			time.Sleep(5 * time.Millisecond)
		}
		node.Close()
	}()
	if _, err := node.Describe(ctx); err == nil || ctx.Err() != nil {
		t.Errorf("got %v with the context at %v, want an error before the deadline", err, ctx.Err())
	}
}
