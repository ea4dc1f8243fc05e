package otelquorumlock_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"

	"github.com/quorumlock/quorumlock/schedule"
)

// hangs returns only the context's error, which does not say why the context has ended.
func hangs(ctx context.Context, _ schedule.Tick) error {
	<-ctx.Done()
	return ctx.Err()
}

// wantSpans checks that exactly count spans have ended with all the given attributes.
func (f *fixture) wantSpans(count int, attrs ...attribute.KeyValue) {
	f.Helper()
	got := 0
	for _, span := range f.spans.Ended() {
		lacks := func(a attribute.KeyValue) bool { return !slices.Contains(span.Attributes(), a) }
		if !slices.ContainsFunc(attrs, lacks) {
			got++
		}
	}
	if got != count {
		f.Errorf("got %d spans with %v, want %d", got, attrs, count)
	}
}

func TestAPausedTickIsNoFailureAndCanBeRerun(t *testing.T) {
	t.Parallel()
	inBubble(t, func(f *fixture) {
		f.replica(takes(time.Second, nil))
		f.replica(takes(time.Second, nil))
		synctest.Sleep(10 * time.Second)
		operator := f.client()
		f.must(schedule.Pause(f.Context(), operator, "report", ""))
		synctest.Sleep(time.Minute)
		f.want(series{"tick.paused{job.name=report}": 2}) // once on each replica
		for _, name := range []string{"tick.skipped", "tick.missed", "tick.duration"} {
			f.wantNo(name)
		}
		f.wantSpans(0)

		_, err := schedule.Rerun(f.Context(), operator, "report", time.Now().Truncate(time.Minute))
		f.must(err)
		synctest.Sleep(2 * time.Second)
		f.want(series{"tick.duration.count{job.name=report,tick.request=rerun}": 1})
		f.wantNo("tick.delay")
		f.wantSpans(1, attribute.Bool("quorumlock.tick.rerun", true))
	})
}

func TestACanceledManualRun(t *testing.T) {
	t.Parallel()
	inBubble(t, func(f *fixture) {
		f.replica(hangs)
		synctest.Sleep(10 * time.Second)
		operator := f.client()
		_, err := schedule.Trigger(f.Context(), operator, "report")
		f.must(err)
		synctest.Sleep(time.Second)
		f.want(series{"tick.active{job.name=report,tick.request=manual}": 1})
		f.must(schedule.Cancel(f.Context(), operator, "report"))
		synctest.Sleep(time.Second)
		f.want(series{"tick.active{job.name=report,tick.request=manual}": 0,
			"tick.duration.count{error.type=run_canceled,job.name=report,tick.request=manual}": 1})
		f.wantSpans(1, attribute.Bool("quorumlock.tick.manual", true),
			attribute.String("error.type", "run_canceled"))
	})
}

func TestEachRetryHasASpanAndTheRunIsCountedOnce(t *testing.T) {
	t.Parallel()
	inBubble(t, func(f *fixture) {
		f.replica(hangs, schedule.WithTimeout(time.Second), schedule.WithRetry(2, time.Second))
		synctest.Sleep(time.Minute)
		f.want(series{"tick.retries{job.name=report}": 2,
			"tick.duration.count{error.type=run_timeout,job.name=report}": 1})
		for retry := range 3 {
			f.wantSpans(1, attribute.Int("quorumlock.tick.retry", retry),
				attribute.String("error.type", "run_timeout"))
		}
		f.wantSpans(4) // including one claim
	})
}

func TestNilAfterATimeoutIsNoFailure(t *testing.T) {
	t.Parallel()
	inBubble(t, func(f *fixture) {
		f.replica(takes(2*time.Second, nil), schedule.WithTimeout(time.Second))
		synctest.Sleep(time.Minute)
		f.want(series{"tick.duration.count{job.name=report}": 1})
		if got := f.span("tick report").Status(); got.Code != codes.Unset {
			f.Errorf("got status %v, want none", got)
		}
	})
}
