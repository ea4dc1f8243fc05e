package cli

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/quorumlock/quorumlock/internal/redis/redisaddr"
	"github.com/quorumlock/quorumlock/internal/testing/embedded"
	"github.com/quorumlock/quorumlock/internal/testing/seeded"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	statuspage "github.com/quorumlock/quorumlock/schedule/status"
)

// addressForms are ways to write an address with a password, in this library and in others.
var addressForms = []string{
	"SCHEME://:PW@NODE", "SCHEME://app:PW@NODE/0", "SCHEME://PW@NODE", "SCHEME://:PW@NODE/db",
	"SCHEME://:PW@NODE,NODE/main", "SCHEME:/:PW@NODE", "SCHEME://NODE:PW", "SCHEME://NODE/PW",
	"SCHEME://NODE?password=PW", "SCHEME://NODE?db=0&auth=PW", "SCHEME://NODE?db=0;password=PW",
	"SCHEME://NODE,password=PW", "SCHEME://NODE/0,password=PW", "SCHEME://NODE&password=PW",
	"SCHEME://NODE?client_name=app,password=PW", "SCHEME://NODE?protocol=PW",
	"URL=SCHEME://:PW@NODE", `"SCHEME://:PW@NODE"`, "app:PW@NODE", "PW@NODE", "NODE:PW", "NODE PW",
	"NODE,password=PW,ssl=False", "password=PW,NODE", "NODE, Password = PW", "NODE?password=PW",
	"SCHEME://:PW@NODE?master_name=main", "SCHEME://NODE?master_name=main&password=PW",
	"SCHEME://:PW@NODE/1?password=PW&master_name=main", "SCHEME://NODE?master_name=main?password=PW",
	"SCHEME://NODE?master_name=main&sentinel_password=PW", "SCHEME://NODE?master_name=m&addr=:PW@NODE",
	"Host=NODE;Pwd=PW", "redis-cli -a PW -u NODE", `{"addr":"NODE","password":"PW"}`,
}

// passwordMark is in each word of a password, so that the test also finds a part of one.
const passwordMark = "zqxj"

// randomAddress fills in a form. The password has up to three words, with delimiters between them.
func randomAddress(r *rand.Rand, form, node string) string {
	delimiters := `,;|:/?#&=%"' \$[+@`
	if strings.HasSuffix(form, ":PW") || strings.HasSuffix(form, "/PW") {
		delimiters = strings.TrimSuffix(delimiters, "@") // that would make it user:password@host
	}
	password := passwordMark
	for range r.IntN(3) {
		password += fmt.Sprintf("%c%s%d", delimiters[r.IntN(len(delimiters))], passwordMark, r.IntN(99))
	}
	if r.IntN(3) == 0 {
		password = url.QueryEscape(password)
	}
	schemes := []string{"redis", "redis", "rediss", "valkey", "valkeys", "redis+sentinel", "tcp"}
	return strings.NewReplacer("SCHEME", schemes[r.IntN(len(schemes))], "NODE", node, "PW", password).
		Replace(form)
}

// QUORUMLOCK_PASSWORD_SEEDS sets the number of addresses of each form. With every fiftieth seed,
// the test also runs clients, which reach only its own node.
func TestNoTextShowsThePasswordOfAnAddress(t *testing.T) {
	t.Parallel()
	node := embedded.ForTest(t, 1)[0]
	node.Redis().RequireAuth(passwordMark) // so some passwords are right
	for seed := range seeded.Number(t, "QUORUMLOCK_PASSWORD_SEEDS", 50) {
		r := rand.New(rand.NewPCG(seed, 0))
		var forms sync.WaitGroup
		for _, form := range addressForms {
			e := exposure{ctx: t.Context(), node: node.Addr(), connects: seed%50 == 0,
				addr: randomAddress(r, form, node.Addr()), out: new(outputBuffer)}
			forms.Go(func() { e.check(t, seed) })
		}
		forms.Wait()
	}
}

// An exposure collects all texts that the library and the command write about one address.
type exposure struct {
	ctx        context.Context
	addr, node string
	connects   bool
	out        *outputBuffer
}

func (e exposure) check(t *testing.T, seed uint64) {
	e.inConfig()
	e.inCommand()
	e.inOwnClients()
	for line := range strings.Lines(e.out.String()) {
		if strings.Contains(line, passwordMark) {
			t.Errorf("seed %d: the password of %s is shown in %.400s", seed, e.addr, line)
			return
		}
	}
}

// mayUse reports whether a list is refused before any connection, or leads only to the test's node.
func (e exposure) mayUse(addrs []string) bool {
	invalid := func(addr string) bool { return redisaddr.Check(addr) != nil }
	foreign := func(addr string) bool { return !redisaddr.Same(addr, e.node) }
	return slices.ContainsFunc(addrs, invalid) || (e.connects && !slices.ContainsFunc(addrs, foreign))
}

func (e exposure) inConfig() {
	fmt.Fprintln(e.out, redisaddr.Name(e.addr), redisaddr.Warnings(e.addr))
	for _, addrs := range [][]string{{e.addr}, strings.Split(e.addr, ",")} {
		if e.mayUse(addrs) {
			e.serve(redlock.Config{Addrs: addrs})
		}
		e.serve(redlock.Config{Addrs: []string{e.node}, Joining: addrs})
	}
}

func (e exposure) inCommand() {
	lines := [][]string{{"nodes", "-addrs", e.addr}, {"nodes", "-joining", e.addr},
		{"lists", "-to", e.addr}, {e.addr, "nodes"}, {"nodes", e.addr}, {"-timeout", e.addr},
		{"-addrs:" + e.addr}}
	for _, args := range lines {
		_, err := parse(append([]string{"-addrs", e.node}, args...), io.Discard)
		fmt.Fprintln(e.out, err)
	}
	if e.connects && e.mayUse(splitAddrs(e.addr)) {
		for _, args := range [][]string{{"nodes"}, {"nodes", "-json"}, {"jobs"}, {"admit", e.addr}} {
			run(e.ctx, append(args, "-addrs", e.addr, "-timeout", "100ms"), e.out, e.out)
		}
	}
}

// inOwnClients gives the address to go-redis, with a dialer that only fails as package net would.
func (e exposure) inOwnClients() {
	if !e.connects {
		return
	}
	dial := func(_ context.Context, network, addr string) (net.Conn, error) {
		_, _, err := net.SplitHostPort(addr)
		if err == nil {
			err = &net.DNSError{Err: "no such host", Name: addr}
		}
		return nil, &net.OpError{Op: "dial", Net: network, Err: err}
	}
	noLookup := &maintnotifications.Config{Mode: maintnotifications.ModeDisabled,
		EndpointType: maintnotifications.EndpointTypeNone}
	for _, client := range []redis.UniversalClient{
		redis.NewClient(&redis.Options{Addr: e.addr, Dialer: dial, MaxRetries: -1, DialerRetries: 1,
			MaintNotificationsConfig: noLookup}),
		redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{e.addr}, Dialer: dial,
			MaxRedirects: -1, DialerRetries: 1, MaintNotificationsConfig: noLookup}),
	} {
		e.serve(redlock.Config{Redis: []redis.UniversalClient{client}, Prefix: "{app}:"})
		_ = client.Close()
	}
}

// serve collects the errors, the log, the page and the metrics of a service.
func (e exposure) serve(cfg redlock.Config) {
	cfg.NodeTimeout = 100 * time.Millisecond // no call needs to succeed
	cfg.Logger = slog.New(slog.NewTextHandler(e.out, &slog.HandlerOptions{Level: slog.LevelDebug}))
	client, err := redlock.New(cfg)
	if err != nil {
		fmt.Fprintln(e.out, err)
		return
	}
	defer client.Close()
	s, err := schedule.New(client)
	if err != nil {
		panic(err)
	}
	defer s.Shutdown(e.ctx)
	s.Start()
	_, err = client.TryLock(e.ctx, "lock")
	fmt.Fprintln(e.out, err, client, client.Nodes(e.ctx), client.Admit(e.ctx, e.addr))
	for _, h := range []http.Handler{statuspage.Page(s), statuspage.Metrics(s), statuspage.Health(s)} {
		response := httptest.NewRecorder()
		h.ServeHTTP(response, httptest.NewRequest(http.MethodGet, "/", nil))
		fmt.Fprintln(e.out, response.Body)
	}
}
