package goredis

import (
	"context"
	"time"

	"github.com/redis/go-redis/v9"
)

// newShortLivedClient returns a client that stays out of go-redis's global metrics. go-redis gives
// the pool of each client a new name and uses it as a label, so the series would grow without end.
// The connections for requests stay in, because applications monitor those requests.
func newShortLivedClient(options redis.Options) *redis.Client {
	options.OTelRecorder = noMetrics{}
	return redis.NewClient(&options)
}

// noMetrics is a redis.OTelRecorder that records nothing.
type noMetrics struct{}

// Enabled spares go-redis the measurements.
func (noMetrics) Enabled() bool { return false }

func (noMetrics) RecordConnectionCreateTime(context.Context, time.Duration, redis.ConnInfo) {}
func (noMetrics) RecordConnectionWaitTime(context.Context, time.Duration, redis.ConnInfo)   {}
func (noMetrics) RecordConnectionHandoff(context.Context, redis.ConnInfo, string)           {}
func (noMetrics) RecordConnectionClosed(context.Context, redis.ConnInfo, string, error)     {}
func (noMetrics) RecordMaintenanceNotification(context.Context, redis.ConnInfo, string)     {}
func (noMetrics) RecordPubSubMessage(context.Context, redis.ConnInfo, string, string, bool) {}
func (noMetrics) RecordError(context.Context, string, redis.ConnInfo, string, bool, int)    {}

func (noMetrics) RecordOperationDuration(
	context.Context, time.Duration, redis.Cmder, int, error, redis.ConnInfo, int,
) {
}

func (noMetrics) RecordPipelineOperationDuration(
	context.Context, time.Duration, string, int, int, error, redis.ConnInfo, int,
) {
}

func (noMetrics) RecordConnectionRelaxedTimeout(
	context.Context, int, redis.ConnInfo, string, string,
) {
}

func (noMetrics) RecordStreamLag(
	context.Context, time.Duration, redis.ConnInfo, string, string, string,
) {
}
