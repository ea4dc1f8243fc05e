package servertest

import (
	"context"
	"fmt"
	"net"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
)

// Tests of servers whose INFO differs from that of Redis. A hook of go-redis edits the INFO of a
// real redis-server; no such server or service is contacted.

// An infoEdit is a hook that rewrites each answer to INFO. A result that begins with "ERR" becomes
// an error reply.
type infoEdit func(info string) string

func (infoEdit) DialHook(next redis.DialHook) redis.DialHook          { return next }
func (infoEdit) ProcessHook(next redis.ProcessHook) redis.ProcessHook { return next }

func (edit infoEdit) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, commands []redis.Cmder) error {
		err := next(ctx, commands)
		for _, c := range commands {
			if info, ok := c.(*redis.StringCmd); ok && c.Name() == "info" && c.Err() == nil {
				if info.SetVal(edit(info.Val())); strings.HasPrefix(info.Val(), "ERR") {
					info.SetErr(fixture.ErrorReply(info.Val()))
					info.SetVal("")
				}
			}
		}
		return err
	}
}

// replacing returns an edit that replaces all matches of a pattern.
func replacing(pattern, with string) infoEdit {
	re := regexp.MustCompile(pattern)
	return func(info string) string { return re.ReplaceAllString(info, with) }
}

const replicationSection = `# Replication\r\n(.+\r\n)*`

// infoForms are the ways in which INFO can have a run_id, but lack a master_replid.
var infoForms = map[string]infoEdit{
	"only a role":            replacing(replicationSection, "# Replication\r\nrole:master\r\n"),
	"an empty master_replid": replacing(`master_replid:\w+`, "master_replid:"),
	"a master_replid of zeros": replacing(`master_replid:\w+`, "master_replid:"+strings.Repeat("0",
		40)),
}

// An editedFixture has one node whose INFO is edited. The node's address points to the current
// server.
type editedFixture struct {
	*realFixture
	edit    infoEdit
	ttl     time.Duration // 0: realTTL
	current atomic.Pointer[redisproc.Node]
}

func onEditedNode(t *testing.T, servers int, edit infoEdit) *editedFixture {
	t.Helper()
	f := &editedFixture{realFixture: onRealNodes(t, servers), edit: edit}
	f.current.Store(f.servers[0])
	return f
}

func (f *editedFixture) client(cfg redlock.Config) *redlock.Client {
	f.Helper()
	node := redis.NewClient(&redis.Options{Addr: "127.0.0.1:1", MaxRetries: -1, // not dialled
		Dialer: func(ctx context.Context, _, _ string) (net.Conn, error) {
			var d net.Dialer
			return d.DialContext(ctx, "tcp", f.current.Load().Addr())
		}})
	node.AddHook(f.edit)
	f.Cleanup(func() { node.Close() })
	cfg.Redis, cfg.TTL = []redis.UniversalClient{node}, f.ttl
	return f.open(cfg)
}

// status returns the node's status as soon as it answers in time.
func (f *realFixture) status(c *redlock.Client) (s redlock.NodeStatus) {
	f.Helper()
	waitUntil(f.T, "the node answers", func() bool {
		s = c.Nodes(f.Context())[0]
		return s.Reachable
	})
	return s
}

// lockWithoutRenewal takes "k" without renewal, so that the holder cannot learn of a loss.
func (f *realFixture) lockWithoutRenewal(c *redlock.Client) *redlock.Lock {
	f.Helper()
	ctx, cancel := context.WithTimeout(f.Context(), 20*time.Second)
	defer cancel()
	l, err := c.Lock(ctx, "k", redlock.WithoutRenewal())
	f.must(err)
	return l
}

// wantAfter fails the test unless other gets "k" only after held has ended, with a larger token.
func (f *realFixture) wantAfter(held *redlock.Lock, other *redlock.Client) {
	f.Helper()
	l := f.lockWithin(30*time.Second, other, "k")
	if left := held.Remaining(); left > 0 {
		f.Errorf("two holders, for another %v", left)
	}
	if l.Token() <= held.Token() {
		f.Errorf("token %d after %d", l.Token(), held.Token())
	}
}

func TestRealDataLossIsDetectedWithoutReplID(t *testing.T) {
	t.Parallel()
	var all overlapping
	defer all.Wait()
	const warning = "uses run_id"
	for name, edit := range infoForms {
		all.run(t, name, func(t *testing.T) {
			f := onEditedNode(t, 1, edit)
			f.ttl = expiringTTL
			var log fixture.LogBuffer
			a := f.client(redlock.Config{Logger: log.Logger()})
			f.admit(a)
			if s := f.status(a); len(s.Warnings) != 1 || !strings.Contains(s.Warnings[0], warning) {
				t.Errorf("got %+v, want the warning %q", s, warning)
			}
			held := f.lockWithoutRenewal(a)
			f.do([]int{0}, "FLUSHALL") // the run ID would reveal a restart; see the next test
			f.wantAfter(held, f.client(redlock.Config{}))
			if got := strings.Count(log.String(), warning); got != 1 {
				t.Errorf("the warning was logged %d times, want once:\n%s", got, &log)
			}
		})
	}
}

func TestRealTheRunIDShowsOlderData(t *testing.T) {
	t.Parallel()
	t.Run("a restart from a snapshot", func(t *testing.T) {
		t.Parallel()
		f := onEditedNode(t, 1, infoForms["a master_replid of zeros"])
		f.ttl = expiringTTL
		a := f.client(redlock.Config{})
		f.admit(a)
		f.do([]int{0}, "SAVE")
		held := f.lockWithoutRenewal(a)
		f.must(f.servers[0].Kill(), f.servers[0].Restart(false))
		f.wantAfter(held, f.client(redlock.Config{}))
	})
	t.Run("a failover to a lagging replica", func(t *testing.T) {
		t.Parallel()
		f := onEditedNode(t, 2, infoForms["only a role"])
		f.ttl = expiringTTL
		a := f.client(redlock.Config{})
		f.admit(a)
		f.must(f.servers[1].ReplicaOf(f.servers[0]), f.servers[1].ReplicaOf(nil))
		held := f.lockWithoutRenewal(a)
		f.must(f.servers[0].Kill())
		f.current.Store(f.servers[1])
		f.wantAfter(held, f.client(redlock.Config{}))
	})
}

// Releases up to v0.8.0 take the zeros for an identity. They restart the quarantine whenever the
// record has another, and never restart it when the server has loaded a snapshot.
func TestRealAnIDOfZerosIsSharedWithEarlierReleases(t *testing.T) {
	t.Parallel()
	zeros := strings.Repeat("0", 40)
	f := onEditedNode(t, 1, infoForms["a master_replid of zeros"])
	f.ttl = expiringTTL
	admitAsEarlierRelease := func() {
		reply := fmt.Sprint(f.do([]int{0}, "EVAL", script.Admit.Text, "1", "ql:node", "1", "0", "",
			zeros, "", "0", "0", "", "", "0", "0"))
		if !strings.HasPrefix(reply, "= ") {
			t.Fatalf("an earlier release got %q, want a known dataset", reply)
		}
	}
	a := f.client(redlock.Config{})
	f.admit(a)
	admitAsEarlierRelease()
	f.do([]int{0}, "SAVE")
	held := f.lockWithoutRenewal(a)
	a.Close()
	f.must(f.servers[0].Kill(), f.servers[0].Restart(false))
	admitAsEarlierRelease()
	f.wantAfter(held, f.client(redlock.Config{}))
	admitAsEarlierRelease()
}

func TestRealASentinelIsNamedByEachField(t *testing.T) {
	t.Parallel()
	for _, field := range []string{"redis_mode", "server_mode", "redict_mode"} {
		noRole := replacing(replicationSection, "")
		mode := replacing(`\w+_mode:standalone`, field+":sentinel")
		f := onEditedNode(t, 1, func(info string) string { return mode(noRole(info)) })
		err := f.status(f.client(redlock.Config{})).Err
		if err == nil || !strings.Contains(err.Error(), "it is a sentinel") {
			t.Errorf("%s: got %v, want the node named as a sentinel", field, err)
		}
	}
}

func TestRealDragonflyVotesButIsCalledUnsupported(t *testing.T) {
	t.Parallel()
	const warning = "is Dragonfly, which is not supported"
	for _, field := range []string{"dragonfly_version", "dfly_version"} {
		f := onEditedNode(t, 1, replacing(`# Server\r\n`, "# Server\r\n"+field+":df-v1.1.2\r\n"))
		var log fixture.LogBuffer
		c := f.client(redlock.Config{Logger: log.Logger()})
		f.admit(c)
		f.lockWithoutRenewal(c)
		if s := f.status(c); len(s.Warnings) != 1 || !strings.Contains(s.Warnings[0], warning) {
			t.Errorf("%s: got warnings %q, want %q", field, s.Warnings, warning)
		}
		waitUntil(t, "the warning is logged", func() bool {
			return strings.Count(log.String(), warning) == 1
		})
	}
}

func TestRealAReplicaAtTheFirstContactVotesAfterItsPromotion(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 2)
	f.must(f.servers[1].ReplicaOf(f.servers[0]))
	c := f.open(redlock.Config{Addrs: []string{f.servers[1].Addr()}})
	if err := f.status(c).Err; err == nil || !strings.Contains(err.Error(), "it is a replica") {
		t.Fatalf("got %v, want the node named as a replica", err)
	}
	f.must(f.servers[1].ReplicaOf(nil))
	waitUntil(t, "the idle client starts the quarantine", func() bool { return f.since(1) != "" })
}

func TestRealAnUnsafeServerIsRefusedUnlessTheGuardIsOff(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		edit  infoEdit
		cause string
	}{
		"no section and no run_id": {replacing(replicationSection+`|run_id:\w+\r\n`, ""), "nor run_id"},
		"a run_id of zero":         {replacing(`master_replid:\w+|(run_id:)\w+`, "${1}0"), "nor run_id"},
		"an unknown section":       {func(string) string { return "ERR unknown section" }, "denies INFO"},
		"no INFO": {func(string) string { return "ERR unknown command 'info'" },
			"denies INFO"},
		"Garnet": {replacing("# Server\r\n", "${0}garnet_version:1.0.50\r\n"),
			"it is Garnet"},
		"Upstash": {replacing("# Server\r\n", "${0}upstash_version:1.13.3\r\n"),
			"it is Upstash"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := onEditedNode(t, 1, c.edit)
			got := fmt.Sprint(f.status(f.client(redlock.Config{})).Err)
			if !strings.Contains(got, c.cause) || !strings.Contains(got, "DisableRestartGuard") {
				t.Errorf("got %s, want the cause %q and a remedy", got, c.cause)
			}
			f.lockWithoutRenewal(f.client(redlock.Config{DisableRestartGuard: true}))
		})
	}
}
