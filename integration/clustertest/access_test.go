// The test of TLS replaces the system's roots, because an address cannot name a CA.
//go:debug x509usefallbackroots=1

package clustertest

import (
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/go-redsync/redsync/v4"
	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/testing/missing"
	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/internal/testing/relay"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redsyncpool"
)

// documentedRights returns the ACL rule of the docs for a user, without the rights for clusters.
func documentedRights(t *testing.T, user, prefix string) string {
	t.Helper()
	text, err := os.ReadFile("../../docs/redis.md")
	must(t, err)
	rule := regexp.MustCompile(`(?m)^    user locks .*`).FindString(string(text))
	if rule == "" {
		t.Fatal(`docs/redis.md has no rule that begins with "user locks"`)
	}
	rule = strings.NewReplacer("user locks", "user "+user, "~", "~"+prefix, "&", "&"+prefix,
		"+cluster|slots", "", "+cluster|nodes", "").Replace(rule)
	return strings.TrimSpace(rule)
}

func TestDocumentedPermissionsSuffice(t *testing.T) {
	t.Parallel()
	const prefix = "{b}:" // slot 3300, on the first primary
	c := redisproc.ClusterForTest(t, 2, 1, redisproc.WithACL("user default off",
		documentedRights(t, "locks", prefix)+" +cluster|slots +cluster|nodes",
		documentedRights(t, "plain", prefix)))
	s, seed := &slot{Cluster: c, t: t, prefix: prefix, primary: c.Nodes[0]}, c.Nodes[3].Addr()
	cfg := realclient.Config(prefix, ttl, "redis://locks:secret@"+seed)
	clients := []*redlock.Client{admitted(t, cfg)}
	held := lock(t, clients[0], "report")
	must(t, held.Extend(t.Context()))
	unlock(t, held)
	s.testControls(startService(t, clients), clients[0])
	mutex := redsync.New(redsyncpool.Pools(clients[0])...).NewMutex(prefix+"old",
		redsync.WithExpiry(ttl), redsync.WithTimeoutFactor(0.25))
	eventually(t, "redsync locks", mutex.TryLock)
	_, _ = mutex.Unlock() // if this fails, the key expires
	for _, member := range c.Nodes {
		if denied := do(t, member, "ACL", "LOG"); denied != "[]" {
			t.Errorf("%s denied a command: %s", member.Addr(), denied)
		}
	}

	// go-redis also sends commands that it can do without.
	lock(t, connect(t, realclient.WithCluster(t, cfg, &redis.ClusterOptions{
		Addrs: []string{seed}, Username: "locks", Password: "secret", ReadTimeout: ttl})), "report")

	cfg.Addrs = []string{"redis://plain:secret@" + seed}
	wantRefusal(t, connect(t, cfg), "other", redlock.ErrNoQuorum, "+cluster|slots")
}

func TestClientsWithPasswordComeAndGo(t *testing.T) {
	t.Parallel()
	s := newSlot(t, redisproc.ClusterForTest(t, 3, 0, redisproc.WithPassword("hunter2")))
	at := func(member int) redlock.Config {
		return realclient.Config(s.prefix, ttl, "redis://:hunter2@"+s.Nodes[member].Addr())
	}
	admitted(t, at(0)).Close()
	before := realclient.Admission(t, s.primary, s.prefix)
	for i := range 60 {
		client := connect(t, at(i%3))
		if i%4 != 0 { // the others close while they still look for the primary
			lock(t, client, fmt.Sprint("report", i))
		}
		if text := fmt.Sprint(client); strings.Contains(text, "hunter2") {
			t.Errorf("got %q, want no password", text)
		}
		client.Close()
	}
	if got := realclient.Admission(t, s.primary, s.prefix); got != before {
		t.Errorf("the clients started a quarantine: got %s, want %s", got, before)
	}
	for _, member := range s.Nodes {
		eventually(t, "only this command is connected", func() error {
			return contains(do(t, member, "INFO", "clients"), "connected_clients:1\r")
		})
	}
}

// Managed clusters have a certificate for the name of their endpoint, and announce their members
// by IP address. Here the endpoint is tlsEndpoint, and the members announce 127.0.0.1.
const tlsEndpoint = "127.0.0.2"

var (
	withTLS = &sharedCluster{primaries: 2,
		options: []redisproc.Option{redisproc.WithTLS(tlsEndpoint)}}
	setRoots sync.Once // a program can set them only once
)

func TestTLSUsesTheNameOfTheEndpoint(t *testing.T) {
	t.Parallel()
	s := withTLS.slot(t)
	setRoots.Do(func() { x509.SetFallbackRoots(s.primary.TLSConfig().RootCAs) })
	cfg := realclient.Config(s.prefix, ttl, "rediss://"+s.primary.Addr())
	wantRefusal(t, connect(t, cfg), "report", redlock.ErrNoQuorum, "certificate")

	lock(t, admitted(t, realclient.WithCluster(t, cfg, &redis.ClusterOptions{
		Addrs: s.Addrs()[1:], TLSConfig: s.primary.TLSConfig(), ReadTimeout: ttl})), "report")

	endpoint, err := net.Listen("tcp4", tlsEndpoint+":0")
	if err != nil && runtime.GOOS != "linux" {
		missing.Skip(t, "this system has only one loopback address: "+err.Error())
	} else if err != nil {
		t.Fatal(err)
	}
	relay.Serve(t, endpoint, func(net.Conn) relay.Route {
		return relay.Route{Network: "tcp4", Addr: s.Nodes[1].Addr()}
	})
	cfg.Addrs = []string{"rediss://" + endpoint.Addr().String()}
	wantRefusal(t, connect(t, cfg), "report", redlock.ErrHeld, "")
}
