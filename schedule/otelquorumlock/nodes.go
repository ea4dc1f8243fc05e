package otelquorumlock

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/redlock"
)

type nodeMetrics struct {
	votes, latency, offset, joining, replicaWait, stopsAfterFailover metric.Float64ObservableGauge
	unsafeList, quorumSize                                           metric.Float64ObservableGauge
}

func newNodeMetrics(in *instruments) nodeMetrics {
	return nodeMetrics{
		votes: in.gauge("quorumlock.node.votes", "{vote}",
			"1 if the node votes, else 0. A node that refuses writes does not vote."),
		latency: in.gauge("quorumlock.node.latency", "s",
			"Round-trip time of one request to the node."),
		offset: in.gauge("quorumlock.node.clock.offset", "s",
			"The node's clock minus this machine's clock."),
		joining: in.gauge("quorumlock.node.joining", "{node}",
			"1 if the node is in Config.Joining, else 0. A joining node has no other metric, so"+
				" it raises no alert."),
		replicaWait: in.gauge("quorumlock.node.replica_wait", "s",
			"Time until a node that is missing Redis replicas votes without them, or 0 if that"+
				" needs an operator. Other nodes have no sample."),
		stopsAfterFailover: in.gauge("quorumlock.node.stops_after_failover", "{node}",
			"1 if the node would stop voting after a failover for lack of Redis replicas,"+
				" else 0. A node that does not vote has no sample."),
		unsafeList: in.gauge("quorumlock.unsafe_node_list", "{list}",
			"1 if the named client has an unsafe list of nodes, else 0."),
		quorumSize: in.gauge("quorumlock.quorum.size", "{vote}", "Votes that a lock or a tick needs."),
	}
}

// Watch checks the client's nodes, and the other clients' lists of nodes, whenever metrics are
// collected. That delays a collection by at most twice NodeTimeout. Unregister the result before
// you close the client. For a nil client, the error matches redlock.ErrInvalid.
//
// Each series has the attribute quorumlock.quorum, which names the client by its Prefix and nodes.
// The alerts about nodes fire for each such client.
func (t *Telemetry) Watch(client *redlock.Client) (metric.Registration, error) {
	if client == nil {
		return nil, fmt.Errorf("otelquorumlock: %w: Watch: nil client; pass one from redlock.New",
			redlock.ErrInvalid)
	}
	w := &watch{names: &t.quorums}
	var err error
	w.Registration, err = t.meter.RegisterCallback(func(ctx context.Context, o metric.Observer) error {
		lists := make(chan []redlock.NodeList, 1)
		go func() {
			found, _ := client.Lists(ctx) // without a quorum, it returns what the other nodes have
			lists <- found
		}()
		nodes := client.Nodes(ctx)
		name := quorumKey.String(w.quorumName(client.Prefix(), nodes))
		o.ObserveFloat64(t.nodes.quorumSize, float64(vote.Majority(len(nodes))),
			metric.WithAttributes(name))
		for _, node := range nodes {
			t.nodes.observe(o, name, node)
		}
		t.nodes.observeLists(o, name, <-lists)
		return nil
	}, t.nodes.votes, t.nodes.latency, t.nodes.offset, t.nodes.joining, t.nodes.unsafeList,
		t.nodes.replicaWait, t.nodes.stopsAfterFailover, t.nodes.quorumSize)
	if err != nil {
		return nil, err
	}
	return w, nil
}

func (m nodeMetrics) observe(o metric.Observer, name attribute.KeyValue, node redlock.NodeStatus) {
	address := metric.WithAttributes(append(serverAttributes(node.Node), name)...)
	if node.Joining { // alert rules would take it for a failed node if it had the other gauges
		o.ObserveFloat64(m.joining, 1, address)
		return
	}
	o.ObserveFloat64(m.joining, 0, address)
	o.ObserveFloat64(m.votes, bit(node.Err == nil), address)
	if node.Err == nil {
		o.ObserveFloat64(m.stopsAfterFailover, bit(node.StopsAfterFailover), address)
	}
	if node.Reachable {
		o.ObserveFloat64(m.latency, node.Latency.Seconds(), address)
		o.ObserveFloat64(m.offset, node.ClockOffset.Seconds(), address)
	}
	if stop, ok := errors.AsType[replicaStop](node.Err); ok {
		remedy := metric.WithAttributes(remedyKey.String(validText(stop.Remedy())))
		o.ObserveFloat64(m.replicaWait, stop.ReplicaWait().Round(time.Second).Seconds(), address, remedy)
	}
}

func bit(set bool) float64 {
	if set {
		return 1
	}
	return 0
}

// A replicaStop is the error of a node that is missing Redis replicas.
type replicaStop interface {
	error
	ReplicaWait() time.Duration // until the node votes; 0 if that needs an operator
	Remedy() string
}

// observeLists reports 1 for each client that has an unsafe list, or a single 0.
func (m nodeMetrics) observeLists(
	o metric.Observer, name attribute.KeyValue, lists []redlock.NodeList,
) {
	safe := true
	for _, l := range lists {
		if l.Unsafe {
			safe = false
			o.ObserveFloat64(m.unsafeList, 1, metric.WithAttributes(name, clientKey.String(l.Client)))
		}
	}
	if safe {
		o.ObserveFloat64(m.unsafeList, 0, metric.WithAttributes(name, clientKey.String("")))
	}
}

// serverAttributes returns server.address and, if the node's name has a port, server.port.
//
// The conventions put only the host in server.address, but here it is the node's full name. The
// alert rules count nodes by this attribute and match it with the label server_address of package
// status. With the host alone, all nodes on one machine would count as one.
func serverAttributes(node string) []attribute.KeyValue {
	attrs := []attribute.KeyValue{addressKey.String(validText(node))}
	if port, ok := portOf(node); ok {
		attrs = append(attrs, portKey.Int(port))
	}
	return attrs
}

// portOf returns the TCP port in a node's name, which is host:port or a URL.
func portOf(node string) (port int, ok bool) {
	if strings.Contains(node, "://") {
		u, err := url.Parse(node)
		switch {
		case err != nil || u.Scheme == "unix":
			return 0, false
		case u.Port() == "":
			return defaultPort, true
		}
		node = u.Host
	}
	_, digits, _ := net.SplitHostPort(node) // empty after an error
	number, err := strconv.ParseUint(digits, 10, 16)
	return int(number), err == nil
}

// defaultPort is the port of a redis:// or rediss:// URL that names none.
const defaultPort = 6379
