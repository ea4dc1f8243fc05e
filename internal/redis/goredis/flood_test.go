package goredis_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/goredis"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/sealed/wiring"
	"github.com/quorumlock/quorumlock/internal/testing/logtest"
	"github.com/quorumlock/quorumlock/redlock"
)

// A serverState maps commands to their replies. "*" stands for all others. "evalsha" spares
// the admission, so that the server passes each probe.
type serverState map[string]string

func (s serverState) reply(words []string) string {
	if reply, ok := s[words[0]]; ok && !isAdmission(words) {
		return reply
	}
	return s["*"]
}

func isAdmission(words []string) bool { return len(words) > 1 && words[1] == script.Admit.SHA }

const readOnly = "-READONLY You can't write against a read only replica.\r\n"

var badStates = map[string]serverState{
	"replica": {"evalsha": readOnly,
		"info": bulk("run_id:1\r\nrole:slave\r\nmaster_replid:1\r\nmaxmemory_policy:noeviction\r\n")},
	"read-only primary":   {"evalsha": readOnly},
	"moved to itself":     {"evalsha": "-MOVED 0 127.0.0.1:1\r\n"},
	"loading":             {"*": "-LOADING the dataset\r\n"},
	"wrong password":      {"*": "-WRONGPASS invalid password\r\n"},
	"no password":         {"*": "-NOAUTH Authentication required.\r\n"},
	"out of memory":       {"evalsha": "-OOM command not allowed\r\n"},
	"maxclients":          {"*": "-ERR max number of clients reached\r\n" + hangUp},
	"closes at once":      {"*": hangUp},
	"closes after a ping": {"ping": "+PONG\r\n" + hangUp},
	"closes at a script":  {"evalsha": hangUp},
	"garbles scripts":     {"evalsha": "?\r\n"},
	"closes subscribers":  {"subscribe": grant([]string{"subscribe", "any"}) + hangUp},
}

// A nodeOpener makes a node for a server.
type nodeOpener func(*testing.T, *oneThread) redisnode.Node

func wrappedNode(t *testing.T, server *oneThread) redisnode.Node {
	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:1", Dialer: server.dial, Protocol: 2,
		MaxRetries: -1, DisableIdentity: true})
	t.Cleanup(func() { client.Close() })
	return goredis.Wrap(client, "127.0.0.1:1", redlock.DefaultTTL/4)
}

// withClient runs test in virtual time, with a client of the server.
func withClient(
	t *testing.T, server *oneThread, open nodeOpener, test func(*redlock.Client, *logtest.Buffer),
) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(2 * time.Minute) }) // let the goroutines of go-redis exit
		log := new(logtest.Buffer)
		cfg := redlock.Config{Logger: slog.New(slog.NewTextHandler(log, nil))}
		c, err := redlock.New(wiring.On(cfg, []redisnode.Node{open(t, server)}, clock.System{}))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		test(c, log)
	})
}

// tryLocks asks for 50 locks a second, for d.
func tryLocks(c *redlock.Client, d time.Duration) {
	var calls sync.WaitGroup
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		name := fmt.Sprint(time.Now().UnixNano())
		calls.Go(func() {
			if l, err := c.TryLock(context.Background(), name); err == nil {
				_ = l.Unlock(context.Background())
			}
		})
	}
	calls.Wait()
}

func TestNoStateOfANodeCausesAFlood(t *testing.T) {
	t.Parallel()
	const period, maxDials, maxLines = 10 * time.Second, 120, 8
	for name, state := range badStates {
		for kind, open := range map[string]nodeOpener{"address": pooledNode, "client": wrappedNode} {
			t.Run(name+"/"+kind, func(t *testing.T) {
				t.Parallel()
				server := &oneThread{fault: state.reply}
				withClient(t, server, open, func(c *redlock.Client, log *logtest.Buffer) {
					tryLocks(c, period/2) // uses up the bursts
					// A node that flaps only every few seconds needs longer to use up that of the log.
					if len(log.Lines("node recovered")) > 0 {
						tryLocks(c, 2*period)
					}
					server.made.Store(0)
					logged := len(log.String())
					tryLocks(c, period)
					dials, lines := server.made.Load(), strings.Count(log.String()[logged:], "\n")
					t.Logf("%d dials and %d log lines in %v", dials, lines, period)
					if dials > maxDials || lines > maxLines {
						t.Errorf("want at most %d and %d:\n%.600s", maxDials, maxLines, log)
					}
				})
			})
		}
	}
}

func TestTheLogOfAFlappingNodeEndsWithItsTrueState(t *testing.T) {
	t.Parallel()
	for want, last := range map[string]serverState{"recovered": {}, "is failing": {"*": hangUp}} {
		var state atomic.Pointer[serverState]
		state.Store(new(badStates["closes at a script"]))
		server := &oneThread{fault: func(words []string) string { return state.Load().reply(words) }}
		withClient(t, server, pooledNode, func(c *redlock.Client, log *logtest.Buffer) {
			tryLocks(c, 3*time.Second)
			state.Store(&last)
			time.Sleep(21 * time.Second)
			lines := strings.Split(log.String(), "redlock: node ")
			if !strings.HasPrefix(lines[len(lines)-1], want) {
				t.Errorf("want the log to end with %q:\n%s", want, log)
			}
		})
	}
}

func TestAnIdleClientWarnsOnceOfARedisReplica(t *testing.T) {
	t.Parallel()
	server := &oneThread{fault: badStates["replica"].reply}
	withClient(t, server, pooledNode, func(_ *redlock.Client, log *logtest.Buffer) {
		for _, wait := range []time.Duration{time.Second, time.Minute} {
			time.Sleep(wait)
			text := log.String()
			if strings.Count(text, "WARN") != 2 || strings.Count(text, `advice="point the client`) != 1 {
				t.Errorf("after %v, want one warning for the node, and one for the quorum:\n%s", wait, text)
			}
		}
	})
}

func TestAReplicaAnswersABatchThatNeedsTwoPipelines(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(2 * time.Minute) // let the goroutines of go-redis exit
		var scripts atomic.Int64
		node := pooledNode(t, &oneThread{fault: func(words []string) string {
			if words[0] == "evalsha" && scripts.Add(1)%2 == 0 {
				return "-NOSCRIPT No matching script.\r\n"
			}
			return serverState{"evalsha": readOnly, "eval": readOnly}.reply(words)
		}})
		defer node.Close()
		batch := oneCall()
		batch.Calls = append(batch.Calls, batch.Calls[0])
		_ = node.Exec(t.Context(), batch) // the engine repeats a batch once
		err := node.Exec(t.Context(), batch)
		if reply := batch.Calls[1].Err; err != nil || !redisnode.HasCode(reply, "READONLY") {
			t.Errorf("got %v and the reply %v, want only the reply READONLY", err, reply)
		}
	})
}

// hookless is a node whose version of go-redis hides its dial hooks.
type hookless struct{ *goredis.RedisNode }

func (hookless) MissesDialHooks() bool { return true }

func TestChecksOfTheAddressWithoutDialHooksWarnOnce(t *testing.T) {
	t.Parallel()
	server := &oneThread{fault: func(words []string) string {
		if isAdmission(words) {
			return bulk("f 3") // it lacks two Redis replicas
		}
		return ""
	}}
	open := func(t *testing.T, server *oneThread) redisnode.Node {
		return hookless{wrappedNode(t, server).(*goredis.RedisNode)}
	}
	withClient(t, server, open, func(_ *redlock.Client, log *logtest.Buffer) {
		time.Sleep(time.Minute)
		if got := strings.Count(log.String(), "without the dial hooks"); got != 1 {
			t.Errorf("got %d warnings, want one:\n%s", got, log)
		}
	})
}

func TestSubscribingToANodeThatIsDownCausesNoFlood(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(2 * time.Minute) // let the goroutines of go-redis exit
		var dials atomic.Int64
		node, err := goredis.DialThrough(func(context.Context, string, string) (net.Conn, error) {
			dials.Add(1)
			return nil, net.ErrClosed
		}, time.Second)
		if err != nil {
			t.Fatal(err)
		}
		defer node.Close()
		listener := node.Listen(func(redisnode.Event) {})
		defer listener.Close()
		for i := range 1000 {
			listener.Subscribe(fmt.Sprint(i))
			time.Sleep(10 * time.Millisecond)
		}
		if got := dials.Load(); got > 50 {
			t.Errorf("got %d dials in 10s, want at most 50", got)
		}
	})
}

// Each call also reads INFO, which still works. That must not pass for a recovery.
func TestABusyClientLogsARefusalOnceAndThenItsEnd(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		code           string
		alsoAdmissions bool
	}{
		{"NOPERM", false}, {"NOPERM", true}, {"OOM", false}, {"OOM", true}, {"MISCONF", true},
		{"READONLY", false}, {"READONLY", true}, {"QUOTA", false}, {"QUOTA", true},
	} {
		var refuses atomic.Bool
		server := &oneThread{fault: func(words []string) string {
			if refuses.Load() && words[0] == "evalsha" && (test.alsoAdmissions || !isAdmission(words)) {
				return "-" + test.code + " no\r\n"
			}
			return ""
		}}
		t.Run(fmt.Sprint(test), func(t *testing.T) {
			withClient(t, server, pooledNode, func(c *redlock.Client, log *logtest.Buffer) {
				untilGranted(c)
				time.Sleep(15 * time.Second) // past the first trial write
				for ends := range 2 {
					refuses.Store(ends == 0)
					for range 100 {
						_, _ = c.TryLock(context.Background(), "k")
						time.Sleep(300 * time.Millisecond)
					}
					text := log.String()
					if strings.Count(text, "node not usable") != 1 || strings.Count(text, "restored") != ends {
						t.Errorf("want 1 warning and %d recoveries:\n%s", ends, text)
					}
				}
			})
		})
	}
}
