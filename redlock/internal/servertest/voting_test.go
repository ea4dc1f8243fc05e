package servertest

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/quorumlock/quorumlock/internal/testing/logtest"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
)

func TestRealNodeRecordsThatItDidNotSync(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 1, redisproc.WithConfig("appendonly yes", "appendfsync always"))
	cfg := redlock.Config{TrustAOF: true}
	f.must(f.admitted(cfg).Close())
	visit := func() (since any) {
		c := f.open(cfg)
		defer c.Close()
		waitUntil(t, "the client has seen the server", func() bool {
			node := c.Nodes(t.Context())[0]
			return node.Err == nil || strings.Contains(node.Err.Error(), "restarted")
		})
		return f.do([]int{0}, "HGET", "ql:node", "since")
	}
	for _, last := range []string{"always", "everysec"} {
		f.do([]int{0}, "CONFIG", "SET", "appendfsync", "everysec")
		visit()
		f.do([]int{0}, "CONFIG", "SET", "appendfsync", last)
		before := visit()
		// Under everysec a slow disk delays even the write to the file.
		f.do([]int{0}, "CONFIG", "SET", "appendfsync", "always")
		f.must(f.servers[0].Kill())
		f.must(f.servers[0].Restart(false))
		if kept := visit() == before; kept != (last == "always") {
			t.Errorf("last seen with appendfsync %s: the record was kept: %v", last, kept)
		}
	}
}

// A remote backup makes Redis create its replication backlog, as an atomic move of slots does.
func TestRealBackupStartsNoQuarantine(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 1)
	c := f.admitted(redlock.Config{})
	record := func(field string) any { return f.do([]int{0}, "HGET", "ql:node", field) }
	id, since := record("id"), record("since")
	conn, err := net.Dial("tcp", f.servers[0].Addr())
	f.must(err)
	defer conn.Close()
	_, err = fmt.Fprint(conn, "SYNC\r\n")
	f.must(err)
	waitUntil(t, "the new ID is recorded", func() bool {
		return c.Nodes(t.Context())[0].Err == nil && record("id") != id
	})
	if got := record("since"); got != since {
		t.Errorf("the dataset counts from %v, want %v as before", got, since)
	}
}

func TestRealNodeWithoutAPermissionDoesNotVote(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 1, redisproc.WithACL("user locks on >secret ~* &* +@all"))
	c := f.admitted(redlock.Config{Addrs: []string{"redis://locks:secret@" + f.servers[0].Addr()}})
	f.do([]int{0}, "HSET", "ql:h:-pttl", "token", "1") // only a name with an old counter needs PTTL
	for _, rule := range []string{"-set", "-hget", "-hset", "-pttl", "-pexpire"} {
		f.do([]int{0}, "ACL", "SETUSER", "locks", "+@all", rule)
		if _, err := c.TryLock(t.Context(), rule); !errors.Is(err, redlock.ErrNoQuorum) {
			t.Errorf("%s: TryLock: got %v, want ErrNoQuorum", rule, err)
		}
		if err := c.Nodes(t.Context())[0].Err; err == nil {
			t.Errorf("%s: Nodes: got %v, want the denial", rule, err)
		}
	}
	f.do([]int{0}, "ACL", "SETUSER", "locks", "+@all")
	waitUntil(t, "the node votes", func() bool { return c.Nodes(t.Context())[0].Err == nil })
}

// Such a user wins a free lock. But it cannot release it, or its jobs do not run or soon stop.
func TestRealUserWithoutACommandOfJobsIsNotReady(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 1, redisproc.WithACL("user locks on >secret ~* &* +@all"))
	c := f.admitted(redlock.Config{Addrs: f.asUser()})
	for _, command := range []string{"get", "del", "exists", "hmget", "hlen", "hkeys", "hdel"} {
		f.do([]int{0}, "ACL", "SETUSER", "locks", "+@all", "-"+command)
		if err := c.Ready(t.Context()); !errors.Is(err, redlock.ErrNoQuorum) {
			t.Errorf("without %s: got %v, want ErrNoQuorum", command, err)
		}
	}
}

// The log of such a user names the commands, and keeps "quorum lost" for a real outage.
func TestRealUserWithoutACommandOfJobsHasAQuorumUntilAnOutage(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 1, redisproc.WithACL("user locks on >secret ~* &* +@all -hkeys -hlen"))
	var log logtest.Buffer
	logger := slog.New(slog.NewTextHandler(&log, nil))
	c := f.admitted(redlock.Config{Addrs: f.asUser(), Logger: logger})
	logs := func(text string) func() bool {
		return func() bool { return strings.Contains(log.String(), text) }
	}
	for range 2 { // the first trial has been logged in full when the second ends
		c.Nodes(t.Context())
	}
	waitUntil(t, "the log names the commands", logs("may not run HLEN, HKEYS,"))
	f.mustUnlock(f.mustLock(c, "k"))
	if logs("quorum lost")() || logs("not usable")() {
		t.Errorf("the lock works, but the log says:\n%s", log.String())
	}
	f.do([]int{0}, "ACL", "SETUSER", "locks", "-set")
	waitUntil(t, "the denial of all locks is logged", func() bool {
		c.Nodes(t.Context())
		return logs("quorum lost")() && logs("not usable")()
	})
	f.do([]int{0}, "ACL", "SETUSER", "locks", "+set")
	waitUntil(t, "the end of the outage is logged", logs("quorum restored"))
}
