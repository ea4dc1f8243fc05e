package containers

import (
	"cmp"
	"context"
	"net/netip"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/wait"

	"github.com/quorumlock/quorumlock/redlock"
)

// startRedis starts a server on a free port of 127.0.0.1, and removes it when the test ends.
func startRedis(t *testing.T) (server testcontainers.Container, addr string) {
	image := cmp.Or(os.Getenv("QUORUMLOCK_REDIS_IMAGE"), "redis:8.12")
	server, err := testcontainers.Run(t.Context(), image,
		testcontainers.WithEntrypoint("redis-server"),
		testcontainers.WithCmd("--protected-mode", "no", "--save", ""),
		testcontainers.WithExposedPorts("6379/tcp"),
		testcontainers.WithHostConfigModifier(func(host *container.HostConfig) {
			host.PortBindings = network.PortMap{
				network.MustParsePort("6379/tcp"): {{HostIP: netip.MustParseAddr("127.0.0.1")}},
			}
		}),
		testcontainers.WithWaitStrategy(wait.ForLog("Ready to accept connections")))
	testcontainers.CleanupContainer(t, server)
	if err != nil {
		t.Fatal(err)
	}
	port, err := server.MappedPort(t.Context(), "6379/tcp")
	if err != nil {
		t.Fatal(err)
	}
	return server, "127.0.0.1:" + port.Port()
}

// startNodes starts three servers, and lets them grant locks at once.
func startNodes(t *testing.T) (servers []testcontainers.Container, addrs []string) {
	for range 3 {
		server, addr := startRedis(t)
		servers = append(servers, server)
		addrs = append(addrs, addr)
	}
	// Give this client the same Prefix and MaxTTL as your service.
	client, err := redlock.New(redlock.Config{Addrs: addrs, NodeTimeout: 2 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if err := client.Admit(t.Context()); err != nil {
		t.Fatal(err)
	}
	return servers, addrs
}

func stopNode(t *testing.T, server testcontainers.Container) {
	if err := server.Stop(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
}

// A run is one call of send.
type run struct {
	at          time.Time
	stopReplica context.CancelFunc // shuts down the replica that made the call
}

// startReplicas runs two replicas until the test ends. The test fails if a tick runs twice.
func startReplicas(
	t *testing.T, addrs []string, serve func(context.Context, []string, func(time.Time)) error,
) <-chan run {
	var sent sync.Map
	runs := make(chan run, 1000)
	var replicas sync.WaitGroup
	t.Cleanup(replicas.Wait)
	for range 2 {
		ctx, stop := context.WithCancel(t.Context())
		send := func(at time.Time) {
			if _, twice := sent.LoadOrStore(at, true); twice {
				t.Errorf("the invoices of %v were sent twice", at)
			}
			runs <- run{at, stop}
		}
		replicas.Go(func() {
			if err := serve(ctx, addrs, send); err != nil {
				t.Error(err)
			}
		})
	}
	return runs
}

// awaitRun returns the first run of a tick that is at least a second away.
func awaitRun(t *testing.T, runs <-chan run) run {
	t.Helper()
	since := time.Now().Add(time.Second)
	for {
		select {
		case r := <-runs:
			if r.at.After(since) {
				return r
			}
		case <-time.After(time.Minute):
			t.Fatal("no invoices were sent for a minute")
		}
	}
}

func TestInvoicesAreSentOnceWhileANodeIsDown(t *testing.T) {
	servers, addrs := startNodes(t)
	runs := startReplicas(t, addrs, Serve)
	awaitRun(t, runs)
	stopNode(t, servers[0])
	awaitRun(t, runs)
}

func TestAStandbyTakesOverWhileANodeIsDown(t *testing.T) {
	servers, addrs := startNodes(t)
	runs := startReplicas(t, addrs, ServeWithElector) // fails the test if a tick runs twice
	awaitRun(t, runs)
	stopNode(t, servers[0])
	awaitRun(t, runs).stopReplica() // only the leader runs jobs, so this stops the leader
	awaitRun(t, runs)
}
