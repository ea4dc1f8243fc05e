package servertest

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
)

// documentedRule returns the ACL rule in docs/redis.md, which lists the minimum permissions.
func documentedRule(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile("../../../docs/redis.md")
	if err != nil {
		t.Fatal(err)
	}
	found := regexp.MustCompile(`(?m)^    user locks .*`).FindString(string(text))
	if found == "" {
		t.Fatal("docs/redis.md has no rule that begins with \"user locks\"")
	}
	return strings.TrimSpace(found)
}

// asUser returns the fixture's addresses with the credentials of the ACL user.
func (f *realFixture) asUser() (addrs []string) {
	for _, s := range f.servers {
		addrs = append(addrs, "redis://locks:secret@"+s.Addr())
	}
	return addrs
}

// exerciseAll calls every operation of a client.
func (f *realFixture) exerciseAll(a, b *redlock.Client) {
	f.Helper()
	ctx := f.Context()
	l := f.mustLock(a, "k", redlock.WithMinHold(time.Millisecond))
	f.must(l.Extend(ctx))
	status, err := b.Inspect(ctx, "k")
	if err != nil || status.Votes < status.Quorum || status.Token < l.Token() {
		f.Errorf("Inspect: %+v, %v; want votes of a majority and at least token %d", status, err,
			l.Token())
	}
	handle, err := l.Detach()
	f.must(err)
	l, err = a.Resume(ctx, handle)
	f.must(err)
	f.awaitHeld(b, "k")
	var waiting sync.WaitGroup
	began := time.Now()
	waiting.Go(func() {
		next, err := b.Lock(ctx, "k")
		if err != nil {
			f.Error(err)
			return
		}
		if err := next.Unlock(ctx); err != nil {
			f.Error(err)
		}
	})
	// Wait only for a majority, because the waiter does not ask the remaining nodes later.
	waitUntil(f.T, "the other client is queued, or may not subscribe", func() bool {
		done := 0
		for i := range f.servers {
			info, _ := f.do([]int{i}, "INFO", "commandstats").(string)
			if strings.Contains(info, "cmdstat_zadd:") ||
				strings.Contains(fmt.Sprint(f.do([]int{i}, "ACL", "LOG")), "subscribe") {
				done++
			}
		}
		return done > len(f.servers)/2
	})
	f.mustUnlock(l)
	waiting.Wait()
	f.Logf("waited for %v", time.Since(began).Round(time.Millisecond))
	for _, c := range []*redlock.Client{a, b} {
		for _, n := range c.Nodes(ctx) {
			if !n.Reachable || n.Err != nil {
				f.Errorf("node %s: %v", n.Node, n.Err)
			}
		}
	}
}

// denied returns the commands that the servers have refused, from ACL LOG.
func (f *realFixture) denied() (all []string) {
	f.Helper()
	for i := range f.servers {
		entries, _ := f.do([]int{i}, "ACL", "LOG").([]any)
		for _, entry := range entries {
			all = append(all, fmt.Sprint(entry))
		}
	}
	return all
}

// The documented permissions are sufficient, and each of them is needed for locks or for ticks.
func TestRealACL(t *testing.T) {
	t.Parallel()
	rule := documentedRule(t)
	f := onRealNodes(t, 3, redisproc.WithACL(rule))
	evicting := []int{0}
	f.do(evicting, "CONFIG", "SET", "maxmemory-policy", "volatile-lru")
	f.do(evicting, "CONFIG", "SET", "maxmemory", "1gb")
	a := f.admitted(redlock.Config{Addrs: f.asUser()})
	b := f.open(redlock.Config{Addrs: f.asUser()})
	f.exerciseAll(a, b)
	waitUntil(t, "the background checks have used the commands for an evicting server", func() bool {
		stats := fmt.Sprint(f.do(evicting, "INFO", "commandstats"))
		return strings.Contains(stats, "cmdstat_persist:") && strings.Contains(stats, "cmdstat_hscan:")
	})
	for _, n := range a.Nodes(t.Context()) {
		if n.GuardOff || len(n.Warnings) > 0 || n.Version == "" {
			t.Errorf("node %s: guard off: %v, version %q, warnings %q", n.Node, n.GuardOff, n.Version,
				n.Warnings)
		}
	}
	if denied := f.denied(); len(denied) > 0 {
		t.Errorf("refused by the servers: %q", denied)
	}
	// Collect from all nodes. A node that gets a release late refuses the next holder, which wins
	// without that node.
	var used strings.Builder
	for i := range f.servers {
		fmt.Fprintln(&used, f.do([]int{i}, "INFO", "commandstats"))
	}
	var unused []string
	for word := range strings.FieldsSeq(rule) {
		command, ok := strings.CutPrefix(word, "+")
		whole, _, _ := strings.Cut(command, "|") // servers before Redis 7 count only these
		if ok && !strings.Contains(used.String(), "cmdstat_"+command+":") &&
			!strings.Contains(used.String(), "cmdstat_"+whole+":") {
			unused = append(unused, command)
		}
	}
	t.Logf("allowed and not used here: %v", unused)
	expected := []string{
		"client|setname", "hello", "select", // users' own clients, and /db in an address
		"hdel", "hlen", "hkeys", "exists", // ticks
		"ping",        // only where a node has failed
		"unsubscribe", // only while a call waits for another name
	}
	for _, command := range unused {
		if !slices.Contains(expected, command) {
			t.Errorf("%s is allowed by the rule and nothing uses it", command)
		}
	}
}

// The user's own go-redis client has its own options, and sends HELLO with them.
func TestRealACLWithUserClients(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 3, redisproc.WithACL(documentedRule(t)))
	own := func() (clients []redis.UniversalClient) {
		for _, s := range f.servers {
			c := redis.NewClient(&redis.Options{Addr: s.Addr(), Username: "locks", Password: "secret",
				ClientName: "billing", DB: 1})
			t.Cleanup(func() { c.Close() })
			clients = append(clients, c)
		}
		return clients
	}
	a := f.admitted(redlock.Config{Redis: own()})
	b := f.open(redlock.Config{Redis: own()})
	f.exerciseAll(a, b)
	for _, entry := range f.denied() {
		// go-redis tries these commands and ignores a refusal. It tries the second only on Redis
		// 7.2 or later. Servers before Redis 7 name only the main command.
		if !strings.Contains(entry, "client|maint_notifications") &&
			!strings.Contains(entry, "client|setinfo") && !strings.Contains(entry, "object client ") {
			t.Errorf("refused by the server: %s", entry)
		}
	}
}

// Without PUBLISH and SUBSCRIBE, waiters must poll.
func TestRealACLWithoutPubSub(t *testing.T) {
	t.Parallel()
	rule := strings.NewReplacer(" +publish", "", " +subscribe", "").Replace(documentedRule(t))
	f := onRealNodes(t, 3, redisproc.WithACL(rule))
	f.exerciseAll(f.admitted(redlock.Config{Addrs: f.asUser()}),
		f.open(redlock.Config{Addrs: f.asUser()}))
}

// A client that cannot get a vote logs that at startup, not only at its first lock.
func TestRealACLWithoutScriptsIsLoggedAtStartup(t *testing.T) {
	t.Parallel()
	rule := strings.Replace(documentedRule(t), " +evalsha +eval", "", 1)
	f := onRealNodes(t, 1, redisproc.WithACL(rule))
	var log fixture.LogBuffer
	f.open(redlock.Config{Addrs: f.asUser(), Logger: log.Logger()})
	waitUntil(t, "the log names the missing permission", func() bool {
		return strings.Contains(log.String(), "not usable: admission: NOPERM")
	})
	if strings.Contains(log.String(), "connected to a node") ||
		strings.Contains(log.String(), "node is in quarantine") {
		t.Errorf("the log reports a successful handshake:\n%s", &log)
	}
}
