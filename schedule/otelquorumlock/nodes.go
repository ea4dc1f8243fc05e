package otelquorumlock

import (
	"context"
	"fmt"

	"go.opentelemetry.io/otel/metric"

	"github.com/quorumlock/quorumlock/redlock"
)

type nodeMetrics struct {
	votes, latency, offset metric.Float64ObservableGauge
}

func newNodeMetrics(in *instruments) nodeMetrics {
	return nodeMetrics{
		votes:   in.gauge("quorumlock.node.votes", "{vote}", "1 if the node votes, 0 if not."),
		latency: in.gauge("quorumlock.node.latency", "s", "Duration of a round trip to the node."),
		offset:  in.gauge("quorumlock.node.clock.offset", "s", "The node's clock minus this machine's."),
	}
}

// Watch asks the client's nodes for their state whenever metrics are collected, which delays a
// collection by NodeTimeout at most. Unregister the result before you close the client. For a nil
// client the error matches redlock.ErrInvalid.
func (t *Telemetry) Watch(client *redlock.Client) (metric.Registration, error) {
	if client == nil {
		return nil, fmt.Errorf("otelquorumlock: %w: Watch: nil client; pass one from redlock.New",
			redlock.ErrInvalid)
	}
	return t.meter.RegisterCallback(func(ctx context.Context, o metric.Observer) error {
		for _, node := range client.Nodes(ctx) {
			t.nodes.observe(o, node)
		}
		return nil
	}, t.nodes.votes, t.nodes.latency, t.nodes.offset)
}

func (m nodeMetrics) observe(o metric.Observer, node redlock.NodeStatus) {
	address := metric.WithAttributes(addressKey.String(validText(node.Node)))
	votes := 0.0
	if node.Err == nil {
		votes = 1
	}
	o.ObserveFloat64(m.votes, votes, address)
	if node.Reachable {
		o.ObserveFloat64(m.latency, node.Latency.Seconds(), address)
		o.ObserveFloat64(m.offset, node.ClockOffset.Seconds(), address)
	}
}
