package otelquorumlock

import (
	"slices"
	"testing"

	"go.opentelemetry.io/otel/attribute"
)

func TestServerAttributes(t *testing.T) {
	t.Parallel()
	for node, port := range map[string]int{
		"cache:7000": 7000, "[::1]:7001": 7001, "rediss://app@cache:6380/2?protocol=2": 6380,
		"redis://[::1]": 6379, "redis://cache/1": 6379,
		"unix:///run/redis:1": 0, "/run/redis.sock": 0, "cache:redis": 0, "cache:70000": 0,
		"FailoverClient": 0, "redis://%": 0,
	} {
		want := []attribute.KeyValue{attribute.String("server.address", node)}
		if port != 0 {
			want = append(want, attribute.Int("server.port", port))
		}
		if got := serverAttributes(node); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", node, got, want)
		}
	}
}
