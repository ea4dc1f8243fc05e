package redlock

import (
	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/sealed"
	"github.com/quorumlock/quorumlock/internal/sealed/wiring"
)

// sealedWiring is embedded in Config. The alias keeps the field unexported.
type sealedWiring = sealed.Box[wiring.Settings]

// wiring returns the settings that only this module can make.
func (cfg *Config) wiring() *wiring.Settings { return sealed.Open(cfg) }

// newOn returns a Client of the given nodes, instead of those that cfg lists. Its error does not
// name New, because the program has called something else, such as redlocktest.Quorum.Client.
func newOn(cfg Config, nodes []redisnode.Node, clk clock.Clock) (*Client, error) {
	cfg.Redis = nil
	cfg.Addrs = nil
	for _, node := range nodes {
		cfg.Addrs = append(cfg.Addrs, node.Name())
	}
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	return newClient(cfg, nodes, clk), nil
}
