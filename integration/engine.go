package integration

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"sync"

	"github.com/moby/moby/client"
	"github.com/testcontainers/testcontainers-go"
	"github.com/testcontainers/testcontainers-go/log"
)

// engineSlots limits concurrent work for the container engine. Starting many containers at once on
// few CPUs is no faster, and starves everything else.
var engineSlots = make(chan struct{}, max(1, runtime.NumCPU()/2))

// withEngineSlot waits for a free slot until ctx ends, and then gives do faultTimeout. That limit
// excludes the wait, which on a busy machine can take minutes behind the nodes of other tests.
//
// The end of ctx does not cancel do, or the engine could create a container that this process does
// not know.
func withEngineSlot(ctx context.Context, do func(context.Context) error) error {
	select {
	case engineSlots <- struct{}{}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	defer func() { <-engineSlots }()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), faultTimeout)
	defer cancel()
	return do(ctx)
}

// ErrNoEngine means that no container engine is reachable. Nothing was started.
var ErrNoEngine = errors.New("integration: no container engine is reachable; these tests " +
	"need Docker or a compatible engine (see DOCKER_HOST)")

// engine returns the container engine, or an error if there is none.
var engine = sync.OnceValues(func() (*testcontainers.DockerProvider, error) {
	// Disable Ryuk, the cleanup container of testcontainers, because it needs another image. The
	// tests remove their own containers, and .ci/with-engine removes the rest.
	setDefault("TESTCONTAINERS_RYUK_DISABLED", "true")
	// Mapped ports are on 127.0.0.1. Without this setting testcontainers would dial the gateway of
	// the bridge if the tests themselves run in a container.
	setDefault("TESTCONTAINERS_HOST_OVERRIDE", "127.0.0.1")
	log.SetDefault(quiet{})
	provider, err := testcontainers.NewDockerProvider(testcontainers.WithLogger(quiet{}))
	if err == nil {
		ctx, cancel := context.WithTimeout(context.Background(), faultTimeout)
		defer cancel()
		err = provider.Health(ctx)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoEngine, err)
	}
	return provider, nil
})

func setDefault(variable, value string) {
	if _, ok := os.LookupEnv(variable); !ok {
		os.Setenv(variable, value)
	}
}

// engine returns the container engine, which must exist because the node does.
func (n *Node) engine() client.APIClient {
	provider, err := engine()
	if err != nil {
		panic(err)
	}
	return provider.Client()
}
