package integration

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"
)

// PairName is the name under which sentinels know a pair.
const PairName = "pair"

// pairTimeout is how long a pair and its sentinels may take to discover each other. Sentinels poll
// only every ten seconds.
const pairTimeout = time.Minute

// A Pair is a primary with one Redis replica, and three sentinels that monitor them. Together they
// form one node of a quorum. Each has its own container and port, but all share the network of the
// first sentinel. The addresses that the sentinels exchange therefore survive restarts. Do not stop
// the first sentinel.
type Pair struct {
	Servers   [2]*Node // the initial primary, and its replica
	Sentinels [3]*Node // two of them must agree on a failover
	byAddr    map[string]*Node
}

const sentinelPort = 26379

// StartPair starts a pair, and waits until its sentinels know both servers and each other. The
// options apply to the two servers. If StartPair fails, nothing is left running.
func StartPair(ctx context.Context, opts ...Option) (*Pair, error) {
	image, err := findImage(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout+pairTimeout)
	defer cancel()
	p := &Pair{byAddr: map[string]*Node{}}
	if err := p.start(ctx, image, newSettings(opts)); err != nil {
		return nil, errors.Join(err, p.Close())
	}
	return p, nil
}

// PairForTest is like StartPair, but cleans up and skips as ForTest does.
func PairForTest(tb testing.TB, opts ...Option) *Pair {
	tb.Helper()
	p, err := StartPair(tb.Context(), opts...)
	requireNodes(tb, err)
	closeWithTest(tb, &Cluster{Nodes: p.all()})
	return p
}

func (p *Pair) start(ctx context.Context, image string, s settings) error {
	var ports []int
	for i := range p.Sentinels {
		ports = append(ports, sentinelPort+i)
	}
	for i := range p.Servers {
		ports = append(ports, redisPort+i)
	}
	// Start the first sentinel before the servers. It cannot trigger a failover alone, because two
	// sentinels must agree that the primary is down.
	firstSentinel := p.sentinel(0)
	firstSentinel.sharedPorts = ports[1:]
	if err := p.add(ctx, image, &p.Sentinels[0], firstSentinel); err != nil {
		return err
	}
	// Not reusable: their network ends with that sentinel.
	s.reusable, s.networkOwner = false, p.Sentinels[0]
	replica := s
	replica.port++
	replica.lines = append(replica.lines[:len(replica.lines):len(replica.lines)],
		fmt.Sprintf("replicaof 127.0.0.1 %d", redisPort))
	for i, config := range []settings{s, replica} {
		if err := p.add(ctx, image, &p.Servers[i], config); err != nil {
			return err
		}
	}
	if err := p.await(ctx, "the replica is in sync", p.checkInSync); err != nil {
		return err
	}
	for i := 1; i < len(p.Sentinels); i++ {
		if err := p.add(ctx, image, &p.Sentinels[i], p.sentinel(i)); err != nil {
			return err
		}
	}
	return p.await(ctx, "sentinels know each other and the replica", p.checkSentinels)
}

// sentinel returns the settings of sentinel number i.
func (p *Pair) sentinel(i int) settings {
	s := newSettings(nil)
	s.reusable, s.port, s.args = false, sentinelPort+i, []string{"--sentinel"}
	if i > 0 {
		s.networkOwner = p.Sentinels[0]
	}
	s.lines = []string{
		fmt.Sprintf("sentinel monitor %s 127.0.0.1 %d 2", PairName, redisPort),
		fmt.Sprintf("sentinel down-after-milliseconds %s 1000", PairName),
		fmt.Sprintf("sentinel failover-timeout %s 10000", PairName),
	}
	return s
}

// add starts one server of the pair and stores it in *at.
func (p *Pair) add(ctx context.Context, image string, at **Node, s settings) (err error) {
	*at, err = startNode(ctx, image, s)
	if err == nil {
		p.byAddr[fmt.Sprintf("127.0.0.1:%d", s.port)] = *at
	}
	return err
}

// await calls cond until it returns nil.
func (p *Pair) await(ctx context.Context, name string, cond func(context.Context) error) error {
	var lastErr error
	if err := poll(ctx, func() bool { lastErr = cond(ctx); return lastErr == nil }); err != nil {
		return fmt.Errorf("integration: pair: timed out waiting until %s: %w", name,
			errors.Join(err, lastErr))
	}
	return nil
}

// checkInSync returns nil if one server is the primary and the other is a replica with all its
// data.
func (p *Pair) checkInSync(ctx context.Context) error {
	roles := ""
	for _, n := range p.Servers {
		info, err := n.Do(ctx, "INFO", "replication")
		if err != nil {
			return err
		}
		for _, word := range []string{"role:master", "role:slave", "master_link_status:up"} {
			if strings.Contains(info.(string), word) {
				roles += word + " "
			}
		}
	}
	switch strings.TrimSpace(roles) {
	case "role:master role:slave master_link_status:up",
		"role:slave master_link_status:up role:master":
		return nil
	}
	return fmt.Errorf("unexpected roles: %s", roles)
}

// checkSentinels returns nil if every sentinel is ready for a failover.
func (p *Pair) checkSentinels(ctx context.Context) error {
	for i, n := range p.Sentinels {
		state, err := n.Do(ctx, "SENTINEL", "MASTER", PairName)
		if err != nil {
			return err
		}
		fields := fieldsOf(state)
		if fields["flags"] != "master" || fields["num-slaves"] != "1" ||
			fields["num-other-sentinels"] != "2" {
			return fmt.Errorf("sentinel %d sees flags %s, %s replicas, %s other sentinels", i,
				fields["flags"], fields["num-slaves"], fields["num-other-sentinels"])
		}
		replicas, err := n.Do(ctx, "SENTINEL", "REPLICAS", PairName)
		if err != nil {
			return err
		}
		list, _ := replicas.([]any)
		if len(list) != 1 || fieldsOf(list[0])["master-link-status"] != "ok" ||
			fieldsOf(list[0])["flags"] != "slave" {
			return fmt.Errorf("sentinel %d does not see the replica in sync", i)
		}
	}
	return nil
}

// fieldsOf converts a reply of alternating names and values to a map.
func fieldsOf(reply any) map[string]string {
	list, _ := reply.([]any)
	fields := map[string]string{}
	for i := 1; i < len(list); i += 2 {
		fields[fmt.Sprint(list[i-1])] = fmt.Sprint(list[i])
	}
	return fields
}

// Primary returns the server that the given sentinel considers the primary.
func (p *Pair) Primary(ctx context.Context, sentinel int) (*Node, error) {
	at, err := p.Sentinels[sentinel].Do(ctx, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", PairName)
	if err != nil {
		return nil, err
	}
	list, _ := at.([]any)
	if len(list) != 2 {
		return nil, fmt.Errorf("integration: pair: unexpected primary address %v", at)
	}
	n := p.byAddr[net.JoinHostPort(fmt.Sprint(list[0]), fmt.Sprint(list[1]))]
	if n == nil {
		return nil, fmt.Errorf("integration: pair: no server at %v", list)
	}
	return n, nil
}

// SentinelAddrs returns the sentinels' addresses, for clients that use Dial.
func (p *Pair) SentinelAddrs() (addrs []string) {
	for i := range p.Sentinels {
		addrs = append(addrs, fmt.Sprintf("127.0.0.1:%d", sentinelPort+i))
	}
	return addrs
}

// Dial can be used as a client's Dialer. Sentinels return addresses inside the pair's network, and
// Dial connects to the proxies of those servers instead.
func (p *Pair) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	n := p.byAddr[addr]
	if n == nil {
		return nil, fmt.Errorf("integration: pair: no server at %s", addr)
	}
	var d net.Dialer
	return d.DialContext(ctx, network, n.Addr())
}

func (p *Pair) all() (nodes []*Node) {
	for _, n := range append(p.Sentinels[:], p.Servers[:]...) {
		if n != nil {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// Close removes the containers, whatever their state. It is idempotent.
func (p *Pair) Close() error { return onAll(p.all(), (*Node).close) }
