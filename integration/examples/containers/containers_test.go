package containers

import (
	"cmp"
	"net/netip"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/wait"

	"github.com/quorumlock/quorumlock/redlock/redlocktest"
)

func TestMain(m *testing.M) {
	redlocktest.DisableRestartGuard() // new and flushed servers grant locks at once
	m.Run()
}

// startRedis starts a server on a free port of 127.0.0.1, and removes it when the test ends.
func startRedis(t *testing.T) (server testcontainers.Container, addr string) {
	image := cmp.Or(os.Getenv("QUORUMLOCK_REDIS_IMAGE"), "redis:7.4")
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

func TestInvoicesAreSentOnceWhileANodeIsDown(t *testing.T) {
	servers, addrs := make([]testcontainers.Container, 3), make([]string, 3)
	for i := range servers {
		servers[i], addrs[i] = startRedis(t)
	}

	var sent sync.Map
	ticks := make(chan time.Time, 1000)
	send := func(at time.Time) {
		if _, twice := sent.LoadOrStore(at, true); twice {
			t.Errorf("the invoices of %v were sent twice", at)
		}
		ticks <- at
	}
	var replicas sync.WaitGroup
	t.Cleanup(replicas.Wait)
	for range 2 {
		replicas.Go(func() {
			if err := Serve(t.Context(), addrs, send); err != nil {
				t.Error(err)
			}
		})
	}
	awaitTickAfter := func(since time.Time) {
		for at := since; !at.After(since); {
			select {
			case at = <-ticks:
			case <-time.After(time.Minute):
				t.Fatal("no invoices were sent for a minute")
			}
		}
	}

	awaitTickAfter(time.Now())
	if err := servers[0].Stop(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	awaitTickAfter(time.Now().Add(2 * time.Second))
}
