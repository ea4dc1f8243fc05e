package servertest

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
)

// ready calls Ready with a limit that only a failing test reaches.
func (f *realFixture) ready(c *redlock.Client) error {
	ctx, cancel := context.WithTimeout(f.Context(), time.Minute)
	defer cancel()
	return c.Ready(ctx)
}

// wantReadyToRefuse wants that Ready ends by itself, with this text.
func (f *realFixture) wantReadyToRefuse(cfg redlock.Config, text string) {
	f.Helper()
	cfg.ConnectTimeout = realTTL
	err := f.ready(f.open(cfg))
	fixture.WantErr(f.T, err, redlock.ErrNoQuorum)
	if !strings.Contains(fmt.Sprint(err), text) {
		f.Errorf("%s: got %v, want %q", cfg.Addrs, err, text)
	}
}

func TestRealReadyRefusesAWrongAddressOfAGroup(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 1)
	sentinel := f.startSentinel("shop", f.servers[0])
	for addr, text := range map[string]string{
		sentinel: "it is a sentinel",
		"redis://" + sentinel + "?master_name=shp":             "does not know this master_name",
		"redis://" + f.servers[0].Addr() + "?master_name=shop": "not a sentinel",
		"redis://nobody:x@" + sentinel + "?master_name=shop":   "login at the sentinels",
	} {
		f.wantReadyToRefuse(redlock.Config{Addrs: []string{addr}}, text)
	}
}

// Such a user gets a free lock, but can neither keep it nor learn that a lock is held.
func TestRealReadyRefusesAUserWhoseLocksCannotBeRenewed(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 1, redisproc.WithACL(strings.Replace(documentedRule(t), " +pttl", "", 1)))
	cfg := redlock.Config{Addrs: f.asUser()}
	l := f.mustLock(f.admitted(cfg), "report")
	if err := l.Extend(f.Context()); !strings.Contains(fmt.Sprint(err), "lacks permissions") {
		t.Errorf("Extend: got %v, want a lack of permissions", err)
	}
	f.wantRefusal(f.open(cfg), "report", redlock.ErrNoQuorum)
	f.wantReadyToRefuse(cfg, "ACL LOG")
}

func TestRealTLSConfigServesANodeAndItsSentinel(t *testing.T) {
	t.Parallel()
	withTLS := redisproc.WithTLS("127.0.0.1")
	f := onRealNodes(t, 1, withTLS)
	server, sentinel := f.servers[0], redisproc.ForTest(t, 1, withTLS, redisproc.AsSentinel())[0]
	host, port, _ := net.SplitHostPort(server.Addr())
	realclient.Do(t, sentinel, "SENTINEL", "MONITOR", "shop", host, port, 1)
	realclient.Do(t, server, "CONFIG", "SET", "tls-auth-clients", "yes")
	own, err := tls.LoadX509KeyPair(server.CertFile(), server.CertFile())
	f.must(err)
	other, err := tls.LoadX509KeyPair(sentinel.CertFile(), sentinel.CertFile())
	f.must(err)
	roots := server.TLSConfig().RootCAs.Clone()
	roots.AddCert(other.Leaf)

	for _, addr := range []string{server.Addr(), sentinel.Addr() + "?master_name=shop"} {
		cfg := redlock.Config{Addrs: []string{"rediss://" + addr}, ConnectTimeout: realTTL}
		f.wantReadyToRefuse(cfg, "trusts its authority")
		cfg.TLSConfig = &tls.Config{RootCAs: roots}
		f.wantReadyToRefuse(cfg, "client certificate")

		cfg.TLSConfig = &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{own}}
		c := f.open(cfg)
		cfg.TLSConfig.Certificates = nil // the client has a clone
		f.admit(c)
		f.must(f.ready(c))
		f.mustUnlock(f.mustLock(c, "report"))
	}
}

// A user of go-redis may expect that TLSConfig switches TLS on, and so would send a plain password.
func TestATLSConfigNeedsAnAddressWithTLS(t *testing.T) {
	t.Parallel()
	own := redis.NewClient(&redis.Options{Addr: "127.0.0.1:1"})
	defer own.Close()
	for _, cfg := range []redlock.Config{
		{Addrs: []string{"127.0.0.1:1"}},
		{Addrs: []string{"redis://127.0.0.1:1?master_name=shop"}},
		{Redis: []redis.UniversalClient{own}},
	} {
		cfg.TLSConfig = new(tls.Config)
		_, err := redlock.New(cfg)
		fixture.WantErr(t, err, redlock.ErrInvalid)
		if !strings.Contains(fmt.Sprint(err), "rediss://") {
			t.Errorf("got %v, want the remedy", err)
		}
	}
}
