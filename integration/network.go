package integration

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/moby/moby/client"
)

// A privateNetwork connects containers only with each other. They keep their default network for
// the mapped ports, so clients still reach a container that is disconnected from its peers.
type privateNetwork struct {
	name   string
	engine client.APIClient
}

func newPrivateNetwork(ctx context.Context) (*privateNetwork, error) {
	provider, err := engine()
	if err != nil {
		return nil, err
	}
	p := &privateNetwork{name: "quorumlock-" + strings.ToLower(rand.Text()),
		engine: provider.Client()}
	// Do not cancel halfway, or the engine would create a network that this process does not know.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), faultTimeout)
	defer cancel()
	_, err = p.engine.NetworkCreate(ctx, p.name, client.NetworkCreateOptions{Internal: true,
		Labels: map[string]string{runLabel: os.Getenv("QUORUMLOCK_RUN")}})
	if err != nil {
		return nil, fmt.Errorf("integration: create a network: %w", err)
	}
	return p, nil
}

// connect adds a node's container to the network. n.mu must be held.
func (p *privateNetwork) connect(ctx context.Context, n *Node) error {
	_, err := p.engine.NetworkConnect(ctx, p.name,
		client.NetworkConnectOptions{Container: n.container.ID})
	return err
}

// disconnect removes a node's container from the network. n.mu must be held.
func (p *privateNetwork) disconnect(ctx context.Context, n *Node) error {
	_, err := p.engine.NetworkDisconnect(ctx, p.name,
		client.NetworkDisconnectOptions{Container: n.container.ID})
	return err
}

// ipOf returns the address of a running node in the network. It can change with each start.
func (p *privateNetwork) ipOf(ctx context.Context, n *Node) (string, error) {
	state, err := n.container.Inspect(ctx)
	if err != nil {
		return "", n.wrap("inspect", err)
	}
	endpoint := state.NetworkSettings.Networks[p.name]
	if endpoint == nil || !endpoint.IPAddress.IsValid() {
		return "", n.wrap("inspect", errors.New("not in the private network"))
	}
	return endpoint.IPAddress.String(), nil
}

// remove removes the network, which must have no containers left.
func (p *privateNetwork) remove() error {
	ctx, cancel := context.WithTimeout(context.Background(), faultTimeout)
	defer cancel()
	if _, err := p.engine.NetworkRemove(ctx, p.name, client.NetworkRemoveOptions{}); err != nil {
		return fmt.Errorf("integration: remove network %s: %w", p.name, err)
	}
	return nil
}
