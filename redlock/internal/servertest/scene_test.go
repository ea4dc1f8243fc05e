package servertest

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/testing/child"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/internal/testing/loopback"
	"github.com/quorumlock/quorumlock/internal/testing/missing"
	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
)

// scenePassword must appear in no error, event or line of the log.
const scenePassword = "correct-horse"

// A scene is one real server, and a service that uses it. This file has the steps with which
// TestRealEachRemedyWorks breaks and repairs them.
type scene struct {
	*realFixture
	server   *redisproc.Node
	cluster  *redisproc.Cluster // nil unless the server is a member
	replica  *redisproc.Node    // of the server, or nil
	operator *redis.Client      // has one connection, which outlasts a new password or limit
	settings serviceSettings
	service  *redlock.Client
	own      redis.UniversalClient // of the service; nil with Addrs
	log      fixture.LogBuffer
	events   fixture.LogBuffer
	finish   func() // ends a fault that is still in progress
}

// serviceSettings are what only a restart of the service can change.
type serviceSettings struct {
	ownClient, ownCluster, noGuard bool

	addr, user, password, prefix string
	db                           int
	tls                          *tls.Config
	dialer                       *net.Dialer

	masterName, sentinelPassword string // with a masterName, addr is that of a sentinel
	restarts                     int
}

// A step changes a scene.
type step func(*scene)

func steps(all ...step) step {
	return func(s *scene) {
		for _, do := range all {
			do(s)
		}
	}
}

// use makes server the one that the service and the operator connect to.
func (s *scene) use(server *redisproc.Node) {
	operator := redis.NewClient(&redis.Options{Addr: server.Addr(), TLSConfig: server.TLSConfig(),
		PoolSize: 1, ReadTimeout: realTTL, DialTimeout: realTTL})
	s.Cleanup(func() { operator.Close() })
	s.server = server
	s.operator = operator
	s.settings.addr = server.Addr()
	s.settings.tls = server.TLSConfig()
}

// startService returns a client with the scene's settings, and with the timeouts of cfg.
func (s *scene) startService(cfg redlock.Config) *redlock.Client {
	cfg.Prefix = s.settings.prefix
	cfg.DisableRestartGuard = s.settings.noGuard
	cfg.Logger = s.log.Logger()
	cfg.Observer = &redlock.Observer{
		Node: func(change redlock.NodeChange) { fmt.Fprintln(&s.events, change.Err) }}
	if !s.settings.ownClient {
		cfg.Addrs = []string{s.settings.url()}
		cfg.TLSConfig = s.settings.tls
		return s.open(cfg)
	}
	own := s.settings.client(cfg)
	s.Cleanup(func() { own.Close() })
	s.own = own
	cfg.Redis = []redis.UniversalClient{own}
	return s.open(cfg)
}

func (o serviceSettings) url() string {
	u := url.URL{Scheme: "redis", Host: o.addr, Path: fmt.Sprint("/", o.db)}
	if o.password != "" {
		u.User = url.UserPassword(o.user, o.password)
	}
	if o.tls != nil {
		u.Scheme = "rediss"
	}
	if o.masterName != "" {
		u.RawQuery = "master_name=" + o.masterName
	}
	return u.String()
}

func (o serviceSettings) client(cfg redlock.Config) redis.UniversalClient {
	options := &redis.UniversalOptions{Addrs: []string{o.addr}, Username: o.user,
		Password: o.password, DB: o.db, TLSConfig: o.tls, IsClusterMode: o.ownCluster,
		MasterName: o.masterName, SentinelPassword: o.sentinelPassword,
		DialTimeout: cfg.ConnectTimeout, ReadTimeout: cfg.ConnectTimeout}
	if o.dialer != nil {
		options.Dialer = o.dialer.DialContext
	}
	return redis.NewUniversalClient(options)
}

// send returns a step in which the operator sends a command.
func send(command ...any) step {
	return func(s *scene) { s.must(s.operator.Do(s.Context(), command...).Err()) }
}

func configure(name string, value any) step { return send("CONFIG", "SET", name, value) }

func (s *scene) dropConnections() {
	send("CLIENT", "KILL", "TYPE", "normal")(s)
	send("CLIENT", "KILL", "TYPE", "pubsub")(s)
}

func (s *scene) stopServer()     { s.must(s.server.Kill()) }
func (s *scene) startServer()    { s.must(s.server.Restart(false)) }
func (s *scene) useOtherServer() { s.use(redisproc.ForTest(s.T, 1)[0]) }
func (s *scene) givePassword()   { s.settings.password = scenePassword }
func (s *scene) removePassword() { s.settings.password = "" }
func (s *scene) removeDatabase() { s.settings.db = 0 }
func (s *scene) useServersTLS()  { s.settings.tls = s.server.TLSConfig() }
func (s *scene) finishFault()    { s.finish() }

func (s *scene) giveCertificate() {
	certificate, err := tls.LoadX509KeyPair(s.server.CertFile(), s.server.CertFile())
	s.must(err)
	s.useServersTLS()
	s.settings.tls.Certificates = []tls.Certificate{certificate}
}

// misspellHost uses a resolver that sends nothing.
func (s *scene) misspellHost() {
	refuse := func(context.Context, string, string) (net.Conn, error) { return nil, net.ErrClosed }
	s.settings.dialer = &net.Dialer{Resolver: &net.Resolver{PreferGo: true, Dial: refuse}}
	s.settings.addr = "redis.invalid:6379"
}

// awaitRefusal waits until the server refuses a write with this code.
func (s *scene) awaitRefusal(code string) {
	waitUntil(s.T, "the server replies "+code, func() bool {
		_, err := s.server.Do(s.Context(), "DEL", "nothing")
		return strings.HasPrefix(fmt.Sprint(err), code)
	})
}

// keepBusy returns a step that starts a command which never ends.
func keepBusy(command ...any) step {
	return func(s *scene) {
		configure("lua-time-limit", 100)(s)
		go s.server.Do(s.Context(), command...)
		s.awaitRefusal("BUSY")
	}
}

// breakDisk puts a directory in the place of the snapshot.
func (s *scene) breakDisk() {
	snapshot := filepath.Join(s.server.Dir(), "dump.rdb")
	s.must(os.Mkdir(snapshot, 0o700))
	steps(configure("save", "3600 1"), send("BGSAVE"))(s)
	s.awaitRefusal("MISCONF")
	s.finish = func() { s.must(os.Remove(snapshot)) }
}

// withDebugCommand replaces the server by one that can reload its data, and replies meanwhile.
func (s *scene) withDebugCommand() {
	s.needRedis7()
	s.use(redisproc.ForTest(s.T, 1, redisproc.WithConfig("enable-debug-command yes",
		"rdbcompression no", "loading-process-events-interval-bytes 1024"))[0])
}

// loadSlowly starts a reload that takes 100 s.
func (s *scene) loadSlowly() {
	steps(send("DEBUG", "POPULATE", 5000, "filler", 2000), configure("key-load-delay", 20000))(s)
	go s.server.Do(s.Context(), "DEBUG", "RELOAD")
	s.awaitRefusal("LOADING")
}

func (s *scene) demote() {
	primary := redisproc.ForTest(s.T, 1)[0]
	s.must(s.server.ReplicaOf(primary))
	s.finish = func() { s.use(primary) }
}

func (s *scene) followStoppedPrimary() {
	primary := redisproc.ForTest(s.T, 1)[0]
	s.must(s.server.ReplicaOf(primary), primary.Kill())
	s.awaitRefusal("MASTERDOWN")
}

func (s *scene) addReplica() {
	s.replica = redisproc.ForTest(s.T, 1)[0]
	s.must(s.replica.ReplicaOf(s.server))
}

// countReplica waits until the restart guard has recorded the Redis replica.
func (s *scene) countReplica() {
	client := s.open(redlock.Config{})
	defer client.Close()
	waitUntil(s.T, "the replica is counted", func() bool {
		s.admit(client)
		return strings.HasSuffix(fmt.Sprint(s.do(upTo(1), "HGET", "ql:node", "servers")), " 2")
	})
}

// stopReplica also waits for the few seconds in which the primary still votes.
func (s *scene) stopReplica() {
	s.must(s.replica.Kill())
	waitUntil(s.T, "the primary stops voting", func() bool {
		return s.service.Nodes(s.Context())[0].Err != nil
	})
}

// removeListedReplica stops a Redis replica that the sentinel lists, and empties the primary.
func (s *scene) removeListedReplica() {
	waitUntil(s.T, "the sentinel lists the replica", func() bool {
		return len(s.operator.Do(s.Context(), "SENTINEL", "REPLICAS", "shop").Val().([]any)) == 1
	})
	s.must(s.replica.Kill(), s.server.Restart(true))
}

// confirmRemoval takes the steps of docs/failovers.md#removing-redis-replicas. The node must then
// vote without a further admission.
func (s *scene) confirmRemoval() {
	s.must(s.service.Admit(s.Context()))
	send("SENTINEL", "RESET", "shop")(s)
	realclient.Lock(s.T, s.service, "after the removal")
}

// admitServer ends the first quarantine before the service starts.
func (s *scene) admitServer() { s.must(s.admitted(redlock.Config{}).Close()) }

// comeFromElsewhere lets connections come from 127.0.0.2, which is another machine to Redis 7.0.
func (s *scene) comeFromElsewhere() {
	if !s.hasVersion("7.0.") || runtime.GOOS != "linux" {
		s.Skip("needs Redis 7.0 on Linux")
	}
	s.startHAProxy("source 127.0.0.2")
}

// inCluster replaces the server by the first of two members of a Redis Cluster.
func (s *scene) inCluster() {
	s.needRedis7()
	s.cluster = redisproc.ClusterForTest(s.T, 2, 0)
	s.use(s.cluster.Nodes[0])
	s.settings.prefix = s.cluster.Prefix(0)
	s.settings.ownCluster = true
}

// inReplicatedCluster replaces the server by a cluster's only primary, which has a Redis replica.
func (s *scene) inReplicatedCluster() {
	s.needRedis7()
	s.cluster = redisproc.ClusterForTest(s.T, 1, 1)
	s.use(s.cluster.Nodes[0])
	s.settings.prefix = s.cluster.Prefix(0)
	s.settings.ownCluster = true
	send("SET", "raises the offset", "")(s)
	waitUntil(s.T, "the replica has acknowledged", func() bool {
		info := s.operator.Info(s.Context(), "replication").Val()
		return strings.Contains(info, "state=online") && !strings.Contains(info, "offset=0,")
	})
}

func (s *scene) beginMigration() {
	move, err := s.cluster.BeginMove(s.Context(), s.settings.prefix, s.cluster.Nodes[1])
	s.must(err)
	s.finish = func() { s.must(move.Finish(s.Context(), 0)) }
}

func (s *scene) hasVersion(start string) bool {
	return strings.Contains(fmt.Sprint(s.do(upTo(1), "INFO", "server")), "redis_version:"+start)
}

func (s *scene) needRedis7() {
	if s.hasVersion("6.") {
		s.Skip("needs Redis 7")
	}
}

func behindHAProxy(setting string) step { return func(s *scene) { s.startHAProxy(setting) } }

// startHAProxy puts HAProxy between the service and the server, with one more line of settings.
func (s *scene) startHAProxy(setting string) {
	program, err := exec.LookPath("haproxy")
	if err != nil {
		program, err = exec.LookPath("/usr/sbin/haproxy")
	}
	if err != nil {
		missing.Skip(s.T, err)
	}
	s.settings.addr = s.serve(`global
  maxconn 100
listen redis
  bind 127.0.0.1:PORT
  retries 0
  timeout connect 1m
  timeout client 10m
  timeout server 10m
  `+setting+`
  server a `+s.server.Addr()+"\n",
		func(config string) *exec.Cmd { return exec.Command(program, "-db", "-f", config) })
}

// behindSentinel lets the service find the server through a sentinel, which the operator then uses.
func (s *scene) behindSentinel() {
	s.settings.addr = s.startSentinel("shop", s.server)
	s.settings.masterName = "shop"
	operator := redis.NewClient(&redis.Options{Addr: s.settings.addr, ReadTimeout: realTTL})
	s.Cleanup(func() { operator.Close() })
	s.operator = operator
}

func (s *scene) renamePrimary() {
	host, port, _ := strings.Cut(s.server.Addr(), ":")
	send("SENTINEL", "REMOVE", "shop")(s)
	send("SENTINEL", "MONITOR", "renamed", host, port, 1)(s)
}

// askSentinelAgain closes the service's connections to the sentinel and to the server.
func (s *scene) askSentinelAgain() {
	s.dropConnections()
	s.do(upTo(1), "CLIENT", "KILL", "TYPE", "normal")
}

// startSentinel returns the address of a new sentinel, which starts no failover for ten minutes.
func (f *realFixture) startSentinel(name string, primary *redisproc.Node) string {
	f.Helper()
	sentinel := redisproc.ForTest(f, 1, redisproc.AsSentinel())[0]
	host, port, _ := strings.Cut(primary.Addr(), ":")
	realclient.Do(f, sentinel, "SENTINEL", "MONITOR", name, host, port, 1)
	realclient.Do(f, sentinel, "SENTINEL", "SET", name,
		"down-after-milliseconds", 600_000, "failover-timeout", 5000)
	return sentinel.Addr()
}

// serve runs a program until the test ends, and returns its address once it listens. command gets
// the path of a file with config, in which a free port has replaced the word PORT.
func (f *realFixture) serve(config string, command func(path string) *exec.Cmd) string {
	f.Helper()
	port, err := loopback.Reserve()
	f.must(err)
	f.Cleanup(func() { port.Close() })
	path := filepath.Join(f.TempDir(), "config")
	config = strings.Replace(config, "PORT", fmt.Sprint(port.Number()), 1)
	f.must(os.WriteFile(path, []byte(config), 0o600))
	cmd, output := command(path), new(fixture.LogBuffer)
	cmd.Stdout = output
	cmd.Stderr = output
	process, err := child.Start(cmd)
	f.must(err)
	f.Cleanup(func() {
		f.must(process.Kill())
		if f.Failed() {
			f.Logf("the output of %s:\n%s", cmd, output)
		}
	})
	waitUntil(f.T, "the program listens", func() bool {
		conn, err := net.Dial("tcp", port.Addr())
		return err == nil && conn.Close() == nil
	})
	return port.Addr()
}
