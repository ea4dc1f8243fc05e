package cli

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/testing/logtest"
	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	statuspage "github.com/quorumlock/quorumlock/schedule/status"
)

const (
	sentinelPassword = passwordMark + "-watch"
	serverPassword   = passwordMark + "-data"
)

// A sentinelSite has real sentinels, which start no failover by themselves. Its commands fail the
// test if they show a password.
type sentinelSite struct {
	*testing.T
	sentinels redisproc.Nodes
}

func newSentinelSite(t *testing.T, sentinels int) sentinelSite {
	t.Parallel()
	return sentinelSite{t, redisproc.ForTest(t, sentinels, redisproc.AsSentinel(),
		redisproc.WithPassword(sentinelPassword))}
}

// startGroup starts a primary and its Redis replicas, and lets the sentinels watch them.
func (s sentinelSite) startGroup(name string, replicas int) redisproc.Nodes {
	servers := redisproc.ForTest(s, 1+replicas, redisproc.WithPassword(serverPassword),
		redisproc.WithConfig(fmt.Sprint("min-replicas-to-write ", replicas/2)))
	realclient.Do(s, servers[0], "CONFIG", "SET", "masterauth", serverPassword)
	for _, replica := range servers[1:] {
		realclient.Must(s, replica.ReplicaOf(servers[0]))
	}
	host, port, _ := net.SplitHostPort(servers[0].Addr())
	for _, sentinel := range s.sentinels {
		realclient.Do(s, sentinel, "SENTINEL", "MONITOR", name, host, port, 1)
		realclient.Do(s, sentinel, "SENTINEL", "SET", name, "auth-pass", serverPassword,
			"down-after-milliseconds", 600_000, "failover-timeout", 30_000)
	}
	return servers
}

// name returns the address of a group without its logins.
func (s sentinelSite) name(group string) string {
	name := "redis://" + s.sentinels[0].Addr() + "/3?master_name=" + group
	for _, sentinel := range s.sentinels[1:] {
		name += "&addr=" + sentinel.Addr()
	}
	return name
}

func (s sentinelSite) addr(group string) string {
	return strings.Replace(s.name(group), "//", "//:"+sentinelPassword+"@", 1) +
		"&password=" + serverPassword
}

// ownClient returns a go-redis failover client of a group.
func (s sentinelSite) ownClient(group string) redis.UniversalClient {
	options, err := redis.ParseFailoverURL(s.addr(group))
	realclient.Must(s, err)
	client := redis.NewFailoverClient(options)
	s.Cleanup(func() { client.Close() })
	return client
}

// await repeats a command until it has this exit status, and prints the texts.
func (s sentinelSite) await(addrs []string, command string, status int, texts ...string) {
	s.Helper()
	realclient.Eventually(s, command, func() error {
		r := call(s.T, addrs, strings.Fields(command)...)
		s.wantNoPassword(r.out + r.errors)
		missing := func(text string) bool { return !strings.Contains(r.out+r.errors, text) }
		if r.status != status || slices.ContainsFunc(texts, missing) {
			return fmt.Errorf("got %+v, want status %d and %q", r, status, texts)
		}
		return nil
	})
}

func (s sentinelSite) wantNoPassword(text string) {
	s.Helper()
	if strings.Contains(text, passwordMark) {
		s.Fatalf("a password is shown in:\n%s", text)
	}
}

// failOver replaces a primary. It returns the new one when all running servers follow that.
func (s sentinelSite) failOver(
	group string, servers redisproc.Nodes, old *redisproc.Node,
) (primary *redisproc.Node) {
	realclient.Eventually(s, "start a failover", func() error {
		_, err := s.sentinels[0].Do(s.Context(), "SENTINEL", "FAILOVER", group)
		return err
	})
	running := slices.DeleteFunc(slices.Clone(servers), func(n *redisproc.Node) bool {
		return n.PID() == 0
	})
	realclient.Eventually(s, "finish the failover", func() error {
		for _, n := range running {
			info, _ := n.Do(s.Context(), "INFO", "replication") // Sentinel closes connections
			if n != old && strings.Count(fmt.Sprint(info), "state=online") == len(running)-1 {
				primary = n
				return nil
			}
		}
		return fmt.Errorf("no new primary has %d Redis replicas", len(running)-1)
	})
	return primary
}

func TestAServiceAndTheCommandFollowTwoSentinelFailovers(t *testing.T) {
	long.Test(t)
	s := newSentinelSite(t, 3)
	servers, addrs := s.startGroup("main", 2), []string{s.addr("main")}
	var log logtest.Buffer
	cfg := realclient.Config("", redlock.DefaultTTL, addrs...)
	cfg.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	client := realclient.Admitted(t, cfg)
	scheduler, err := schedule.New(client)
	realclient.Must(t, err)
	defer func() { _ = scheduler.Shutdown(context.Background()) }()
	var runs atomic.Int64
	_, err = scheduler.Add("report", gocron.DurationJob(time.Second),
		func(context.Context, schedule.Tick) error { runs.Add(1); return nil })
	realclient.Must(t, err)
	scheduler.Start()

	operate := func(stage string) {
		began, before := time.Now(), runs.Load()
		realclient.Eventually(t, "run ticks", func() error {
			return realclient.Equal(runs.Load() > before+1, true)
		})
		t.Logf("%s: two more ticks ran within %v", stage, time.Since(began).Round(time.Second))
		// The command assumes a MaxTTL of four timeouts, which must not exceed the service's.
		s.await(addrs, "nodes -timeout 2500ms", exitOK, "Redis is available", s.name("main"))
		s.await(addrs, "jobs", exitOK, "report")
		s.await(addrs, "pause report", exitOK, "paused since")
		s.await(addrs, "resume report", exitOK, "resumed")
		s.await(addrs, "admit "+s.name("main"), exitOK, "yes")
		s.await(addrs, "lists", exitOK, "same")
	}
	operate("at the start")
	primary := s.failOver("main", servers, servers[0])
	operate("after a planned failover")
	realclient.Must(t, primary.Kill())
	s.failOver("main", servers, primary)
	operate("after a crash")

	s.wantNoPassword(log.String() + client.String())
	for _, h := range []http.Handler{statuspage.Page(scheduler), statuspage.Metrics(scheduler)} {
		response := httptest.NewRecorder()
		h.ServeHTTP(response, httptest.NewRequest(http.MethodGet, "/", nil))
		s.wantNoPassword(response.Body.String())
	}
}

func TestAnErrorNamesTheLoginOfAGroupThatFailed(t *testing.T) {
	s := newSentinelSite(t, 2)
	s.startGroup("main", 0)
	const atSentinels, atPrimary = "login at the sentinels failed", "login at the primary failed"
	for _, c := range []struct{ old, new, want string }{
		{sentinelPassword, serverPassword, atSentinels},
		{":" + sentinelPassword + "@", "", atSentinels},
		{sentinelPassword, "$WATCH", "unexpanded variable"},
		{serverPassword, sentinelPassword, atPrimary},
		{"&password=" + serverPassword, "", atPrimary},
		{"=main", "=other", "does not know this master_name"},
	} {
		for _, database := range []string{"/0?", "/3?"} {
			addr := strings.NewReplacer(c.old, c.new, "/3?", database).Replace(s.addr("main"))
			s.await([]string{addr}, "nodes", exitNoQuorum, c.want)
			s.await([]string{addr}, "jobs", exitNoQuorum, c.want)
			s.await([]string{addr}, "admit", exitOther, c.want)
			client := realclient.Connect(t, realclient.Config("", time.Minute, addr))
			realclient.Eventually(t, "TryLock names the login", func() error {
				_, err := client.TryLock(t.Context(), "report")
				s.wantNoPassword(fmt.Sprint(err))
				if !strings.Contains(fmt.Sprint(err), c.want) {
					return fmt.Errorf("got %v, want %q", err, c.want)
				}
				return nil
			})
			realclient.Must(t, client.Close())
		}
	}
}

func TestAServerInThePlaceOfASentinelIsExplained(t *testing.T) {
	s := newSentinelSite(t, 1)
	addr := "redis://:" + serverPassword + "@" + s.startGroup("main", 0)[0].Addr()
	s.await([]string{addr + "?master_name=main"}, "nodes", exitNoQuorum, "not a sentinel", "26379")
}

// The sentinels answer, so neither the address nor TLS is at fault.
func TestAPrimaryThatIsDownIsNamed(t *testing.T) {
	t.Parallel()
	for name, stop := range map[string]func(*redisproc.Node) error{
		"killed": (*redisproc.Node).Kill, "frozen": (*redisproc.Node).Freeze,
	} {
		t.Run(name, func(t *testing.T) {
			s := newSentinelSite(t, 1)
			primary := s.startGroup("main", 0)[0]
			var log logtest.Buffer
			cfg := realclient.Config("", redlock.DefaultTTL, s.addr("main"))
			cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
			realclient.Admitted(t, cfg)
			realclient.Must(t, stop(primary))

			named := "the sentinels last named " + primary.Addr() + " as the primary"
			realclient.Eventually(t, "nodes names the primary", func() error {
				r := call(t, cfg.Addrs, "nodes", "-timeout", "1s")
				if !strings.Contains(r.out, named) || strings.Contains(r.out+r.errors, "rediss://") ||
					!strings.Contains(r.errors, "if that server has stopped") {
					return fmt.Errorf("got %+v, want %q, its remedy, and nothing about TLS", r, named)
				}
				return nil
			})
			realclient.Eventually(t, "the log names the primary", func() error {
				return realclient.Equal(len(log.Lines(named)) > 0, true)
			})
			s.wantNoPassword(log.String())
		})
	}
}

// Sentinels can accept plain connections although their servers accept only TLS.
func TestAPrimaryThatHasAlwaysHungUpMayNeedTLS(t *testing.T) {
	s := newSentinelSite(t, 1)
	primary, err := net.Listen("tcp", "127.0.0.1:0")
	realclient.Must(t, err)
	defer primary.Close()
	go func() {
		for conn, err := primary.Accept(); err == nil; conn, err = primary.Accept() {
			go func() {
				defer conn.Close()
				_, _ = conn.Read(make([]byte, 5)) // the header of a TLS record
			}()
		}
	}()
	host, port, _ := net.SplitHostPort(primary.Addr().String())
	realclient.Do(t, s.sentinels[0], "SENTINEL", "MONITOR", "main", host, port, 1)
	s.await([]string{s.addr("main")}, "nodes", exitNoQuorum, primary.Addr().String(),
		"must both use TLS, or neither")
}

// A machine that loses power takes its sentinel with it, and closes no connection.
func TestAGroupIsReachedAlthoughItsSentinelFallsSilent(t *testing.T) {
	s := newSentinelSite(t, 2)
	server := s.startGroup("main", 0)[0]
	cfg := realclient.Config("", redlock.DefaultTTL, s.addr("main"))
	cfg.ConnectTimeout = redlock.DefaultConnectTimeout
	realclient.Must(t, s.sentinels[1].Freeze()) // so the client chooses the other one
	client := realclient.Admitted(t, cfg)
	realclient.Must(t, s.sentinels[1].Thaw(), s.sentinels[0].Freeze())
	realclient.Do(t, server, "CLIENT", "KILL", "TYPE", "normal")
	realclient.Lock(t, client, "report")
	s.await(cfg.Addrs, "nodes -timeout 2s", exitOK, "Redis is available")
}

func TestCloseEndsTheConnectionsOfAGroup(t *testing.T) {
	s := newSentinelSite(t, 1)
	server := s.startGroup("main", 0)[0]
	client := realclient.Admitted(t,
		realclient.Config("{app}:", time.Minute, s.addr("main")+"&client_name=app"))
	realclient.Must(t, realclient.Lock(t, client, "report").Unlock(t.Context()))
	wantConnected := func(want bool) {
		for _, n := range []*redisproc.Node{server, s.sentinels[0]} {
			realclient.Eventually(t, "list the connections", func() error {
				clients := realclient.Do(t, n, "CLIENT", "LIST")
				return realclient.Equal(strings.Contains(clients, "name=app"), want)
			})
		}
	}
	wantConnected(true)
	realclient.Must(t, client.Close())
	wantConnected(false)
}

func TestGroupsTakePartInAChangeOfTheNodes(t *testing.T) {
	s := newSentinelSite(t, 1)
	for _, group := range []string{"a", "b", "c"} {
		s.startGroup(group, 0)
	}
	old, all := []string{s.addr("a")}, []string{s.addr("a"), s.addr("b"), s.addr("c")}
	cfg := realclient.Config("", time.Minute)
	cfg.Redis = []redis.UniversalClient{s.ownClient("a")}
	realclient.Admitted(t, cfg)
	s.await(old, "lists", exitOK, "same")
	s.await(old, "lists -to "+strings.Join(all, ","), exitOK, "passwords are not shown",
		fmt.Sprintf("%q, %q, %q", s.name("a"), s.name("b"), s.name("c")))

	cfg = realclient.Config("next:", time.Minute, all...)
	cfg.Joining = []string{s.name("c")}
	realclient.Lock(t, realclient.Admitted(t, cfg), "report")
	joining := "-prefix next: -joining " + s.name("c")
	s.await(all, joining+" lists", exitOK, "This deploy is complete")
	s.await(all, joining+" lists -to "+old[0], exitOK,
		"On the primary of "+s.name("a")+", in database 3, run", "Redis replicas can lengthen")
	s.await(all, "-prefix next: admit", exitOK, "Leaving out "+s.name("c")+", which is joining")
}

func TestFailoverClientsAndAddressesHaveTheSameListWhileAGroupIsDown(t *testing.T) {
	s := newSentinelSite(t, 1)
	cfg := realclient.Config("", redlock.DefaultTTL)
	var addrs []string
	var server *redisproc.Node
	for _, group := range []string{"a", "b", "c"} {
		server = s.startGroup(group, 0)[0]
		addrs = append(addrs, s.addr(group))
		cfg.Redis = append(cfg.Redis, s.ownClient(group))
	}
	realclient.Must(t, server.Kill())
	client := realclient.Connect(t, cfg)
	realclient.Eventually(t, "admit the others", func() error {
		return client.Admit(t.Context(), "client 1 (FailoverClient)", "client 2 (FailoverClient)")
	})
	s.await(addrs, "lists", exitOK, "same",
		" FailoverClient (no answer), FailoverClient, FailoverClient\n")

	options, err := redis.ParseFailoverURL(s.addr("c"))
	realclient.Must(t, err)
	cluster := redis.NewFailoverClusterClient(options)
	t.Cleanup(func() { cluster.Close() })
	cfg.Redis = []redis.UniversalClient{cfg.Redis[0], cfg.Redis[1], cluster}
	realclient.Connect(t, cfg)
	s.await(addrs, "lists", exitOK, "cluster 1 (no answer)")
}

func TestACommaInTheServersPasswordIsExplained(t *testing.T) {
	t.Parallel()
	const group = "redis://127.0.0.1:1?master_name=m&password=a," + passwordMark
	for _, addrs := range [][]string{
		{group},
		{"redis://127.0.0.1:1?master_name=n&addr=127.0.0.1:2", group + "&addr=127.0.0.1:2"},
	} {
		r := call(t, addrs, "nodes")
		if !strings.Contains(r.errors, "%2C") || strings.Contains(r.errors, passwordMark) {
			t.Errorf("%s: got %+v, want the escape of a comma, and no password", addrs, r)
		}
	}
}

func TestACommaBetweenSentinelsIsExplained(t *testing.T) {
	t.Parallel()
	for _, query := range []string{
		"master_name=m&addr=127.0.0.1:2,127.0.0.1:3&db=1",
		"master_name=m&addr=127.0.0.1:2,127.0.0.1:3,127.0.0.1:4&password=secret",
		"addr=127.0.0.1:2,127.0.0.1:3&master_name=m&password=secret",
	} {
		r := call(t, []string{"redis://127.0.0.1:1?" + query}, "nodes")
		if !strings.Contains(r.errors, "repeat the option addr") || strings.Contains(r.errors, "secret") {
			t.Errorf("%s: got %+v, want the way to list sentinels, and no password", query, r)
		}
	}
}
