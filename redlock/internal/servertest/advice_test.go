package servertest

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
)

// Tests of the advice in errors and in the log.

// A remedyCase is a fault, what the client must say about it, and the steps of that advice.
type remedyCase struct {
	name   string
	server []redisproc.Option

	setUp, fault, remedy step // setUp may be nil

	says   string // a pattern for the first error
	advice string // a pattern for each advice in the log; "" if the log has none for this fault
	also   string // a pattern for another advice that the log may have beside it

	onlyAtStart, onlyLater   bool
	onlyAddrs, onlyOwnClient bool
	timesOut                 bool // the first error is a timeout, so the test needs a short one
}

func serverWith(lines ...string) []redisproc.Option {
	return []redisproc.Option{redisproc.WithConfig(lines...)}
}

var serverWithTLS = []redisproc.Option{redisproc.WithTLS("127.0.0.1")}

const adviceToStart = "start this Redis server if it has stopped|if it has stopped, start"

var connectionCases = []remedyCase{
	{name: "stopped", fault: (*scene).stopServer, remedy: (*scene).startServer,
		says: "Redis is unavailable", advice: adviceToStart},
	{name: "stopped behind HAProxy", setUp: behindHAProxy(""),
		fault: (*scene).stopServer, remedy: (*scene).startServer,
		says: adviceToStart, advice: adviceToStart},
	{name: "stopped behind HAProxy with TLS", server: serverWithTLS, setUp: behindHAProxy(""),
		fault: (*scene).stopServer, remedy: (*scene).startServer,
		says: adviceToStart, advice: adviceToStart},
	{name: "frozen", timesOut: true,
		fault:  func(s *scene) { s.must(s.server.Freeze()) },
		remedy: func(s *scene) { s.must(s.server.Thaw()) },
		says:   "in time", advice: "its load"},
	{name: "unknown host", onlyAtStart: true, onlyOwnClient: true,
		fault: (*scene).misspellHost, remedy: func(s *scene) { s.use(s.server) },
		says: "lookup redis.invalid", advice: "check the host name"},
	{name: "protected mode", onlyAtStart: true, fault: (*scene).comeFromElsewhere,
		remedy: steps(configure("requirepass", scenePassword), (*scene).givePassword),
		says:   "a password", advice: "a password"},
	{name: "maxclients",
		fault:  steps(configure("maxclients", 1), (*scene).dropConnections),
		remedy: configure("maxclients", 100), says: "maxclients", advice: "maxclients"},
	{name: "maxclients with TLS", server: serverWithTLS,
		fault:  steps(configure("maxclients", 1), (*scene).dropConnections),
		remedy: configure("maxclients", 100), says: "maxclients", advice: "maxclients"},
	{name: "only the server uses TLS", server: serverWithTLS, onlyAtStart: true,
		fault: func(s *scene) { s.settings.tls = nil }, remedy: (*scene).useServersTLS,
		says: "If the server requires TLS", advice: "TLS"},
	{name: "only the client uses TLS", onlyAtStart: true, timesOut: true,
		fault: func(s *scene) { s.settings.tls = &tls.Config{} }, remedy: (*scene).useServersTLS,
		says: lacksTLS, advice: lacksTLS, also: "check its address"},
	{name: "TLS at a port for HTTP", onlyAtStart: true,
		fault:  steps(behindHAProxy("mode http"), func(s *scene) { s.settings.tls = &tls.Config{} }),
		remedy: func(s *scene) { s.use(s.server) }, says: "check the port", advice: "check the port"},
	{name: "unknown authority", server: serverWithTLS, onlyAtStart: true,
		fault:  func(s *scene) { s.settings.tls = &tls.Config{} },
		remedy: (*scene).useServersTLS,
		says:   "trusts its authority", advice: "trusts its authority"},
	{name: "no client certificate", server: serverWithTLS,
		fault:  steps(configure("tls-auth-clients", "yes"), (*scene).dropConnections),
		remedy: (*scene).giveCertificate, says: "client certificate", advice: "client certificate"},
}

var loginCases = []remedyCase{
	{name: "no password",
		fault:  steps(configure("requirepass", scenePassword), (*scene).dropConnections),
		remedy: (*scene).givePassword, says: "requires a password", advice: "put the password"},
	{name: "no password and no guard", onlyAtStart: true,
		setUp:  func(s *scene) { s.settings.noGuard = true },
		fault:  steps(configure("requirepass", scenePassword), (*scene).dropConnections),
		remedy: (*scene).givePassword, says: "requires a password", advice: "put the password"},
	{name: "no password with TLS", server: serverWithTLS,
		fault:  steps(configure("requirepass", scenePassword), (*scene).dropConnections),
		remedy: (*scene).givePassword, says: "requires a password", advice: "put the password"},
	{name: "wrong password", setUp: (*scene).givePassword,
		fault:  steps(configure("requirepass", "p^ss/@"), (*scene).dropConnections),
		remedy: func(s *scene) { s.settings.password = "p^ss/@" },
		says:   "refused the password", advice: "correct the user and password"},
	{name: "disabled user",
		setUp: steps(send("ACL", "SETUSER", "shop", "on", ">"+scenePassword, "~*", "&*", "+@all"),
			(*scene).givePassword, func(s *scene) { s.settings.user = "shop" }),
		fault:  steps(send("ACL", "SETUSER", "shop", "off"), (*scene).dropConnections),
		remedy: send("ACL", "SETUSER", "shop", "on"), says: "WRONGPASS", advice: "enable"},
	{name: "needless password", server: serverWith(`rename-command HELLO ""`), onlyAtStart: true,
		fault: (*scene).givePassword, remedy: (*scene).removePassword,
		says: "has no password", advice: "remove it"},
	{name: "no AUTH", server: serverWith(`rename-command HELLO ""`, `rename-command AUTH ""`),
		onlyAtStart: true, fault: (*scene).givePassword, remedy: (*scene).removePassword,
		says: "has no AUTH", advice: "remove the password"},
	{name: "no permission", fault: send("ACL", "SETUSER", "default", "-evalsha"),
		remedy: send("ACL", "SETUSER", "default", "+evalsha"),
		says:   "lacks permissions", advice: "ACL LOG"},
	{name: "no INFO", fault: send("ACL", "SETUSER", "default", "-info"),
		remedy: send("ACL", "SETUSER", "default", "+info"),
		says:   "denies INFO.*allow INFO", advice: "allow INFO"},
	{name: "no INFO, and the risk is accepted", fault: send("ACL", "SETUSER", "default", "-info"),
		remedy: func(s *scene) { s.settings.noGuard = true },
		says:   "DisableRestartGuard", advice: "DisableRestartGuard"},
	{name: "no such database", onlyAtStart: true,
		fault: func(s *scene) { s.settings.db = 99 }, remedy: (*scene).removeDatabase,
		says: "remove the database number", advice: "remove the database number"},
}

var refusalCases = []remedyCase{
	{name: "out of memory", fault: configure("maxmemory", 1), remedy: configure("maxmemory", "1gb"),
		says: "out of memory", advice: "raise the server's maxmemory"},
	{name: "broken disk", fault: (*scene).breakDisk,
		remedy: steps((*scene).finishFault, send("BGSAVE")),
		says:   "cannot save to disk", advice: "disk.*BGSAVE"},
	{name: "busy script", fault: keepBusy("EVAL", "while true do end", 0),
		remedy: send("SCRIPT", "KILL"), says: "busy", advice: "SCRIPT KILL"},
	{name: "busy function",
		setUp: steps((*scene).needRedis7, send("FUNCTION", "LOAD",
			"#!lua name=l\nredis.register_function('f', function() while true do end end)")),
		fault: keepBusy("FCALL", "f", 0), remedy: send("FUNCTION", "KILL"),
		says: "busy", advice: "FUNCTION KILL"},
	{name: "loading", setUp: (*scene).withDebugCommand,
		fault: (*scene).loadSlowly, remedy: configure("key-load-delay", 0),
		says: "still loading", advice: "wait until"},
	{name: "replica", fault: (*scene).demote, remedy: (*scene).finishFault,
		says: "point the client at the primary", advice: "point the client at the primary"},
	{name: "replica without a primary",
		server: serverWith("replica-serve-stale-data no", "replica-read-only no"),
		fault:  (*scene).followStoppedPrimary, remedy: (*scene).useOtherServer,
		says: "the primary", advice: "the primary"},
	{name: "too few replicas", fault: configure("min-replicas-to-write", 1),
		remedy: (*scene).addReplica, says: "enough replicas", advice: "reconnect its Redis replicas"},
	{name: "no scripts", server: serverWith(`rename-command EVALSHA ""`), onlyAtStart: true,
		fault: steps(), remedy: (*scene).useOtherServer,
		says: "unknown command", advice: "no command is renamed"},
	{name: "no TIME", server: serverWith(`rename-command TIME ""`), onlyAtStart: true,
		fault: steps(), remedy: (*scene).useOtherServer,
		says: "probably TIME", advice: "use a server that does"},
	{name: "other data", setUp: (*scene).admitServer,
		fault: send("RPUSH", "k", "item"), remedy: func(s *scene) { s.settings.prefix = "shop:" },
		says: "its own Prefix"},
	{name: "flushed", onlyLater: true, setUp: (*scene).admitServer,
		fault: send("FLUSHALL"), remedy: steps(),
		says: "not ready", advice: "ends by itself"},
	{name: "closed client", onlyLater: true, onlyOwnClient: true,
		fault:  func(s *scene) { s.must(s.own.Close()) },
		remedy: func(s *scene) { s.settings.restarts++ },
		says:   "client is closed", advice: "fix the program"},
}

var watchedPair = steps((*scene).addReplica, (*scene).countReplica, (*scene).behindSentinel)

var sentinelCases = []remedyCase{
	{name: "no SentinelPassword", onlyOwnClient: true, setUp: (*scene).behindSentinel,
		fault:  steps(send("ACL", "SETUSER", "default", ">"+scenePassword), (*scene).askSentinelAgain),
		remedy: func(s *scene) { s.settings.sentinelPassword = scenePassword },
		says:   "SentinelPassword", advice: "SentinelPassword"},
	{name: "wrong MasterName", onlyOwnClient: true, setUp: (*scene).behindSentinel,
		fault:  steps((*scene).renamePrimary, (*scene).askSentinelAgain),
		remedy: func(s *scene) { s.settings.masterName = "renamed" },
		says:   "MasterName", advice: "MasterName"},
	{name: "stopped sentinel", timesOut: true, onlyOwnClient: true, onlyAtStart: true,
		fault:  steps((*scene).stopServer, func(s *scene) { s.settings.masterName = "shop" }),
		remedy: steps((*scene).startServer, (*scene).behindSentinel),
		says:   "SentinelAddrs", advice: "SentinelAddrs"},
	{name: "stopped behind a sentinel", onlyOwnClient: true, setUp: (*scene).behindSentinel,
		fault: (*scene).stopServer, remedy: (*scene).startServer,
		says: "Redis is unavailable", advice: adviceToStart},
	{name: "own failover client, then Addrs", onlyOwnClient: true, onlyAtStart: true,
		setUp: watchedPair, fault: steps(), remedy: func(s *scene) { s.settings.ownClient = false },
		says: "name the Sentinel group", advice: "name the Sentinel group"},
	{name: "own failover client, then the setting", onlyOwnClient: true, onlyAtStart: true,
		setUp: watchedPair, fault: steps(),
		remedy: func(s *scene) { s.do(upTo(1), "CONFIG", "SET", "min-replicas-to-write", 1) },
		says:   "or set min-replicas-to-write", advice: "or set min-replicas-to-write"},
	{name: "no SENTINEL MASTER", onlyAddrs: true, onlyAtStart: true, setUp: watchedPair,
		fault:  send("ACL", "SETUSER", "default", "-sentinel|master"),
		remedy: send("ACL", "SETUSER", "default", "+sentinel|master"),
		says:   `\+sentinel\|master`, advice: `\+sentinel\|master`},
	{name: "removed replica", onlyAddrs: true, onlyAtStart: true, setUp: watchedPair,
		fault: (*scene).removeListedReplica, remedy: (*scene).confirmRemoval,
		says: "follow docs/failovers.md#removing-redis-replicas", advice: "follow"},
	{name: "missing replica", onlyAddrs: true, onlyLater: true, setUp: watchedPair,
		fault: (*scene).stopReplica, remedy: func(s *scene) { s.must(s.replica.Restart(false)) },
		says: "replicas (to )?return", advice: "follow the steps"},
	{name: "address of a sentinel", onlyAtStart: true, setUp: (*scene).behindSentinel,
		fault:  func(s *scene) { s.settings.masterName = "" },
		remedy: steps((*scene).behindSentinel, func(s *scene) { s.settings.ownClient = true }),
		says:   "NewFailoverClient"},
}

var clusterCases = []remedyCase{
	{name: "no hash tag", onlyAddrs: true, onlyAtStart: true, setUp: (*scene).inCluster,
		fault:  func(s *scene) { s.settings.prefix = "shop:" },
		remedy: func(s *scene) { s.settings.prefix = "{shop}:" }, says: "needs a hash tag"},
	{name: "no CLUSTER NODES", onlyAtStart: true, setUp: (*scene).inReplicatedCluster,
		fault:  send("ACL", "SETUSER", "default", "-cluster|nodes"),
		remedy: send("ACL", "SETUSER", "default", "+cluster|nodes"),
		says:   `\+cluster\|nodes`, advice: `\+cluster\|nodes`},
	{name: "database in a cluster", onlyAddrs: true, onlyAtStart: true, setUp: (*scene).inCluster,
		fault:  func(s *scene) { s.settings.db = 3 },
		remedy: (*scene).removeDatabase,
		says:   "remove the database number", advice: "remove the database number"},
	{name: "stopped cluster", setUp: (*scene).inCluster,
		fault: (*scene).stopServer, remedy: (*scene).startServer,
		says: "Redis is unavailable", advice: adviceToStart},
	{name: "unassigned slot", setUp: (*scene).inCluster,
		fault:  steps(send("CLUSTER", "DELSLOTS", 0), func(s *scene) { s.awaitRefusal("CLUSTERDOWN") }),
		remedy: send("CLUSTER", "ADDSLOTS", 0), says: "Cluster is down", advice: "assign"},
	{name: "slot migration", onlyLater: true, setUp: (*scene).inCluster,
		fault: (*scene).beginMigration, remedy: (*scene).finishFault,
		says: "finish the slot migration", advice: "finish the slot migration",
		also: "ends by itself"},
}

// Each case provokes a diagnosis, checks what the client says, follows it, and gets a lock.
func TestRealEachRemedyWorks(t *testing.T) {
	t.Parallel()
	all := slices.Concat(connectionCases, loginCases, refusalCases, sentinelCases, clusterCases)
	for _, c := range long.Size(all, loginCases) {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			var variants overlapping
			defer variants.Wait()
			for name, v := range map[string]variant{
				"Addrs at the start":      {},
				"Addrs later":             {later: true},
				"own client at the start": {ownClient: true},
				"own client later":        {ownClient: true, later: true},
			} {
				if c.allows(v) {
					variants.run(t, name, func(t *testing.T) { c.run(t, v) })
				}
			}
		})
	}
}

// A variant says how the service connects, and whether it has worked before the fault.
type variant struct{ ownClient, later bool }

func (c remedyCase) allows(v variant) bool {
	wrongTime := (c.onlyAtStart && v.later) || (c.onlyLater && !v.later)
	wrongClient := (c.onlyAddrs && v.ownClient) || (c.onlyOwnClient && !v.ownClient)
	return !wrongTime && !wrongClient
}

func (c remedyCase) run(t *testing.T, v variant) {
	s := &scene{realFixture: onRealNodes(t, 1, c.server...)}
	defer func() { t.Logf("the log:\n%s", &s.log) }()
	s.use(s.servers[0])
	s.settings.ownClient = v.ownClient
	if c.setUp != nil {
		c.setUp(s)
	}
	timeouts := redlock.Config{ConnectTimeout: realTTL}
	if c.timesOut {
		timeouts = redlock.Config{NodeTimeout: 2 * time.Second, ConnectTimeout: 3 * time.Second}
	}
	if v.later {
		s.service = s.startService(timeouts)
		s.wantLock("before")
	}
	healthyLog := s.log.String()
	c.fault(s)
	if !v.later {
		s.service = s.startService(timeouts)
	}
	_, err := s.service.TryLock(t.Context(), "k")
	if !errors.Is(err, redlock.ErrNoQuorum) {
		t.Fatalf("got %v, want ErrNoQuorum", err)
	}
	first := err.Error()
	t.Log(first)
	s.wantMatch("the first error", first, c.says)
	s.wantAdviceInLog(len(healthyLog), c)

	before := s.settings
	c.remedy(s)
	if s.settings != before {
		s.service = s.startService(timeouts)
	}
	s.wantLock("k")
	if said := first + s.log.String() + s.events.String(); strings.Contains(said, scenePassword) {
		t.Errorf("the client shows the password: %s", said)
	}
}

// wantLock gets a lock, without the wait for a quarantine.
func (s *scene) wantLock(name string) {
	realclient.Eventually(s.T, "a lock", func() error {
		if err := s.service.Admit(s.Context()); err != nil {
			return err
		}
		_, err := s.service.TryLock(s.Context(), name)
		return err
	})
}

// wantAdviceInLog checks each advice after the log's first bytes, up to the report of the outage.
func (s *scene) wantAdviceInLog(skip int, c remedyCase) {
	wanted := regexp.MustCompile(c.advice)
	waitUntil(s.T, "the log has the outage and the advice "+c.advice, func() bool {
		log := s.log.String()[skip:]
		return c.advice == "" || (strings.Contains(log, "quorum lost") && wanted.MatchString(log))
	})
	const nothing = "^$"
	allowed := cmp.Or(c.advice, nothing) + "|" + cmp.Or(c.also, nothing)
	for line := range strings.Lines(s.log.String()[skip:]) {
		if _, advice, ok := strings.Cut(line, " advice="); ok {
			s.wantMatch("an advice in the log", advice, allowed)
		}
	}
}

func (s *scene) wantMatch(what, got, pattern string) {
	if !regexp.MustCompile(pattern).MatchString(got) {
		s.Errorf("%s: got %s, want %q", what, got, pattern)
	}
}

// withOwnClient returns a configuration whose node is a go-redis client for this URL.
func (f *realFixture) withOwnClient(url string) redlock.Config {
	f.Helper()
	options, err := redis.ParseURL(url)
	f.must(err)
	client := redis.NewClient(options)
	f.Cleanup(func() { client.Close() })
	return redlock.Config{Redis: []redis.UniversalClient{client}}
}

// wantAdvice fails the test unless the error of TryLock has the text once. It returns that error.
func (f *realFixture) wantAdvice(cfg redlock.Config, text string) string {
	f.Helper()
	_, err := f.open(cfg).TryLock(f.Context(), "k")
	got := fmt.Sprint(err)
	if strings.Count(got, text) != 1 {
		f.Errorf("got %s, want %q once", got, text)
	}
	return got
}

func TestRealANodeWithTLS(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 1, redisproc.WithTLS("127.0.0.1"))
	addr := f.servers[0].Addr()
	f.wantAdvice(redlock.Config{Addrs: []string{addr}}, "rediss://")
	f.wantAdvice(f.withOwnClient("redis://"+addr), "TLSConfig")
	url := "rediss://" + addr + "?skip_verify=true"
	f.exerciseAll(f.admitted(redlock.Config{Addrs: []string{url}}), f.open(f.withOwnClient(url)))
}

func TestAServerThatNeverAnsweredMayWantTLS(t *testing.T) {
	t.Parallel()
	f := &realFixture{T: t}
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	f.must(err)
	defer silent.Close()
	url := "redis://" + silent.Addr().String()
	for _, cfg := range []redlock.Config{
		{Addrs: []string{url}}, {Addrs: []string{url}, Prefix: "{shop}:"}, f.withOwnClient(url),
	} {
		cfg.NodeTimeout = 50 * time.Millisecond
		cfg.ConnectTimeout = 100 * time.Millisecond
		// On a busy machine, the dial itself can time out. That error rightly has no such advice.
		realclient.Eventually(t, "the advice comes once", func() error {
			const advice = "If the server requires TLS"
			_, err := f.open(cfg).TryLock(t.Context(), "k")
			if strings.Count(fmt.Sprint(err), advice) != 1 {
				return fmt.Errorf("got %v, want %q", err, advice)
			}
			return nil
		})
	}
}

func TestRealAPasswordLikeAVariable(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 1, redisproc.WithACL("user locks on >$RIGHT ~* &* +@all"))
	addr := f.servers[0].Addr()
	wrong := "redis://locks:$SECRET@" + addr
	for _, cfg := range []redlock.Config{{Addrs: []string{wrong}}, f.withOwnClient(wrong)} {
		if got := f.wantAdvice(cfg, "unexpanded variable"); strings.Contains(got, "SECRET") {
			t.Errorf("the error shows the password: %s", got)
		}
	}
	f.mustLock(f.admitted(redlock.Config{Addrs: []string{"redis://locks:$RIGHT@" + addr}}), "k")
}

func TestACommandThatScriptsMayNotUseIsExplained(t *testing.T) {
	t.Parallel()
	for _, reply := range []string{
		"ERR This Redis command is not allowed from script script: 5d1e, on @user_script:13.",
		"ERR Unknown command called from script script: 5d1e, on @user_script:13.",
	} {
		fixture.InBubble(t, 1, func(f *fixture.Fake) {
			f.Nodes[0].Refuse(reply, "admit")
			_, err := f.Process(redlock.Config{}).TryLock(f.Context(), "k")
			if !strings.Contains(fmt.Sprint(err), "probably TIME") {
				f.Errorf("got %v, want an error that names TIME", err)
			}
		})
	}
}

// lacksTLS matches the advice for a server without TLS. Most servers wait for the rest of a command
// when a handshake begins. Valkey 9.2 answers with an error, which gives the second text.
const lacksTLS = "does not use TLS|only if the server has TLS"
