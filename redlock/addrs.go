package redlock

import (
	"fmt"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/quorum"
)

// checkNodes finds faults of the nodes. Of too many it looks only at the first: that is mostly a
// mistake, such as a list of something else.
func (cfg *Config) checkNodes(fault func(string, ...any)) {
	n := len(cfg.Addrs) + len(cfg.Clients)
	switch {
	case n == 0:
		fault("Addrs: no address; set Addrs, or pass your own go-redis clients in Clients")
	case len(cfg.Addrs) > 0 && len(cfg.Clients) > 0:
		fault("Addrs and Clients: both are set; use one of them")
	case n > quorum.MaxNodes:
		fault("Addrs or Clients: %d nodes, at most %d", n, quorum.MaxNodes)
	}
	for i, addr := range cfg.Addrs[:min(len(cfg.Addrs), quorum.MaxNodes+1)] {
		if err := quorum.CheckAddr(addr); err != nil {
			fault("Addrs[%d]: %v", i, err)
			continue
		}
		for j := range i {
			if quorum.SameAddr(cfg.Addrs[j], addr) {
				fault("Addrs[%d] and Addrs[%d]: the same address twice (%s); it would vote twice",
					j, i, quorum.AddrName(addr))
				break
			}
		}
	}
	for i, client := range cfg.Clients[:min(len(cfg.Clients), quorum.MaxNodes+1)] {
		if client == nil {
			fault("Clients[%d]: nil", i)
			continue
		}
		for j := range i {
			if twice := clientTwice(cfg.Clients[j], client); twice != "" {
				fault("Clients[%d] and Clients[%d]: the same %s; it would vote twice", j, i, twice)
				break
			}
		}
	}
}

// clientTwice says what two clients have in common that two nodes cannot, or returns "".
func clientTwice(a, b *redis.Client) string {
	switch {
	case a == nil:
		return ""
	case a == b:
		return "client twice"
	case sameServer(a.Options(), b.Options()):
		return fmt.Sprintf("address twice (%s)", clientAddr(b))
	}
	return ""
}

// sameServer reports whether two clients surely lead to one server. A Sentinel client's address is
// a placeholder, so it says nothing.
func sameServer(a, b *redis.Options) bool {
	return a.Network == b.Network && quorum.SameAddr(a.Addr, b.Addr) && a.Addr != sentinelAddr
}

// sentinelAddr is the address that go-redis gives a Sentinel client.
const sentinelAddr = "FailoverClient"

// clientAddr is the address of a user's client as it is shown. It can be any text, also an URL with a
// password.
func clientAddr(client *redis.Client) string {
	if o := client.Options(); o.Network == "unix" {
		return safetext.Text(o.Addr)
	}
	return quorum.AddrName(client.Options().Addr)
}

// addrWarnings says what addresses mean where that may not be what was meant. What is true of several
// of them is said once.
func (cfg *Config) addrWarnings() (warnings []string) {
	var doubts []string
	which := map[string][]string{}
	for i, addr := range cfg.Addrs {
		for _, doubt := range redisnode.AddrDoubts(addr) {
			if which[doubt] == nil {
				doubts = append(doubts, doubt)
			}
			which[doubt] = append(which[doubt], fmt.Sprintf("Addrs[%d] (%s)", i, quorum.AddrName(addr)))
		}
	}
	for _, doubt := range doubts {
		warnings = append(warnings, strings.Join(which[doubt], ", ")+": "+doubt)
	}
	return warnings
}
