package otelquorumlock

import (
	"errors"
	"maps"
	"testing"
	"time"

	"go.opentelemetry.io/otel/metric"

	"github.com/quorumlock/quorumlock/redlock"
)

type minuteStop struct{ error }

func (minuteStop) ReplicaWait() time.Duration { return time.Minute }
func (minuteStop) Remedy() string             { return "wait" }

// A remedyObserver keeps the values that have a remedy, by address and remedy.
type remedyObserver struct {
	metric.Observer
	values map[string]float64
}

func (o remedyObserver) ObserveFloat64(
	_ metric.Float64Observable, value float64, opts ...metric.ObserveOption,
) {
	attrs := metric.NewObserveConfig(opts).Attributes()
	address, _ := attrs.Value(addressKey)
	if remedy, ok := attrs.Value(remedyKey); ok {
		o.values[address.AsString()+" "+remedy.AsString()] = value
	}
}

func TestOnlyANodeThatIsMissingRedisReplicasHasAWait(t *testing.T) {
	t.Parallel()
	o, failure := remedyObserver{values: map[string]float64{}}, errors.New("not voting")
	for node, err := range map[string]error{"a:1": minuteStop{failure}, "b:1": failure} {
		status := redlock.NodeStatus{Node: node, Err: &redlock.NodeError{Err: err}}
		nodeMetrics{}.observe(o, quorumKey.String("shop"), status)
	}
	if want := map[string]float64{"a:1 wait": 60}; !maps.Equal(o.values, want) {
		t.Errorf("got %v, want %v", o.values, want)
	}
}
