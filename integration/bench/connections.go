package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/integration/bench/internal/peers"
	"github.com/quorumlock/quorumlock/integration/bench/internal/report"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/internal/testing/relay"
)

var connectionColumns = []report.Column{
	{Name: "case", Text: true}, {Name: "library", Text: true},
	{Name: "peak", Help: "the most connections that were open at one count."},
	{Name: "at the end", Help: "of the turn, before the client is closed."},
	{Name: "opened", Help: "in the whole turn, including one with which the suite prepares the" +
		" node. So no peak between two counts was higher."},
}

// A connectionTurn is one new client on a node of its own.
type connectionTurn struct {
	library             peers.Library
	roundTrip, duration time.Duration

	node     *redisproc.Node
	observer *redis.Client // its only connection is not counted
	client   peers.Client
}

// connections is the suite of that name.
func connections(ctx context.Context, r *run) (report.Table, error) {
	duration := cmp.Or(r.duration, 2*time.Second)
	t := report.Table{
		Title: "A client's connections to one node", Columns: connectionColumns,
		Method: fmt.Sprintf("A new client takes one lock, and then works for %v, while the server"+
			" counts its connections every %v. Callers lock and unlock their own names. Waiters wait"+
			" for different names, which another program holds. Jobs are due each second under"+
			" NewScheduler. A proxy adds the round trip. \"own client\" passes a go-redis client with"+
			" default options in Config.Redis, instead of Config.Addrs. A client with Addrs replaces"+
			" its connections each minute, so only a longer turn shows that peak.",
			duration, countEvery),
	}
	for _, roundTrip := range []time.Duration{0, 20 * time.Millisecond} {
		for _, work := range workloads {
			label := fmt.Sprintf("%d ms, %s", roundTrip.Milliseconds(), work.name)
			for _, lib := range []peers.Library{r.libraries[0], peers.OwnClient()} {
				if !selects(r.only, label) || !selects(r.onlyLibraries, lib.Name) {
					continue
				}
				turn := connectionTurn{library: lib, roundTrip: roundTrip, duration: duration}
				count, err := turn.measure(ctx, r, work)
				if err != nil {
					return t, fmt.Errorf("%s, %s: %w", label, lib.Name, err)
				}
				t.Add(label, lib.Name, fixed(count.peak, 0), fixed(count.open, 0),
					fixed(count.accepted, 0))
				r.progress("%s, %s", label, lib.Name)
			}
		}
	}
	return t, nil
}

// measure starts the node, and counts the connections that the work needs.
func (t connectionTurn) measure(
	ctx context.Context, r *run, work workload,
) (_ connectionCount, err error) {
	nodes, err := r.startNodes(ctx, 1)
	if err != nil {
		return connectionCount{}, err
	}
	defer func() { err = errors.Join(err, nodes.Close()) }()
	t.node = nodes[0]
	t.observer = redis.NewClient(&redis.Options{Addr: t.node.Addr(), PoolSize: 1})
	defer func() { err = errors.Join(err, t.observer.Close()) }()
	return t.count(ctx, work)
}

// count opens the client, does the work, and closes the client after the last count.
func (t connectionTurn) count(ctx context.Context, work workload) (connectionCount, error) {
	ctx, stopProxy := context.WithCancel(ctx)
	defer stopProxy()
	addr, err := distantAddr(ctx, t.node, t.roundTrip)
	if err != nil {
		return connectionCount{}, err
	}
	count, err := countConnections(ctx, t.observer, func() (err error) {
		if t.client, err = t.library.Open(ctx, []string{addr}, nil); err != nil {
			return err
		}
		if err := peers.WarmUp(ctx, t.client, "warm up"); err != nil {
			return err
		}
		return work.run(t, ctx, work.size)
	})
	if t.client != nil {
		err = errors.Join(err, t.client.Close())
	}
	return count, err
}

// distantAddr returns an address of the node that is roundTrip away, until ctx ends. A dialer would
// be simpler, but Config.Addrs takes none.
func distantAddr(ctx context.Context, n *redisproc.Node, roundTrip time.Duration) (string, error) {
	if roundTrip == 0 {
		return n.Addr(), nil
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	route := relay.Route{Network: "tcp", Addr: n.Addr(), Requests: func(data []byte) []byte {
		time.Sleep(roundTrip)
		return data
	}}
	go relay.Run(ctx, l, func(net.Conn) relay.Route { return route })
	return l.Addr().String(), nil
}
