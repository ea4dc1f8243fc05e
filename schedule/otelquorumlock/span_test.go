package otelquorumlock_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/checkpointtest"
	"github.com/quorumlock/quorumlock/schedule/otelquorumlock"
)

func TestASpanCoversTheClaimAndTheRun(t *testing.T) {
	t.Parallel()
	inBubble(t, func(f *fixture) {
		for _, node := range f.nodes.Nodes() {
			node.Delay(10 * time.Millisecond)
		}
		var inRun trace.SpanContext
		f.replica(func(ctx context.Context, _ schedule.Tick) error {
			inRun = trace.SpanContextFromContext(ctx)
			time.Sleep(time.Second)
			return nil
		})
		synctest.Sleep(time.Minute)
		tick, claim := f.span("tick report"), f.span("claim report")
		if want := tick.SpanContext(); !inRun.Equal(want) || !claim.Parent().Equal(want) {
			f.Errorf("the run is in %v and the claim in %v, want %v", inRun, claim.Parent(), want)
		}
		claimed, ran := claim.EndTime().Sub(tick.StartTime()), tick.EndTime().Sub(claim.EndTime())
		if claimed < 10*time.Millisecond || ran != time.Second {
			f.Errorf("claim %v, run %v; want at least 10ms, and 1s", claimed, ran)
		}
		at := attribute.String("quorumlock.tick.at", "2000-01-01T00:01:00Z")
		if !slices.Contains(tick.Attributes(), at) || tick.Status().Code != codes.Unset {
			f.Errorf("got %v, %v; want %v and no status", tick.Attributes(), tick.Status(), at)
		}
	})
}

func panics(context.Context, schedule.Tick) error { panic("secret") }

func TestSpanAndMetricAgreeOnHowARunFailed(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		run        runFunc
		kind, text string
	}{
		"an error":            {takes(0, errors.New("bad \xff byte")), "_OTHER", "bad \uFFFD byte"},
		"a timeout":           {takes(0, context.DeadlineExceeded), "timeout", "deadline"},
		"a huge error":        {takes(0, errors.New(strings.Repeat("é", 1<<20))), "_OTHER", "éé"},
		"a nil pointer":       {takes(0, (*net.ParseError)(nil)), "_OTHER", "nil"},
		"a nil wrapper":       {takes(0, (*net.OpError)(nil)), "_OTHER", "nil"},
		"a panic":             {panics, "_OTHER", "panicked"},
		"a lost lock ignored": {takes(30*time.Second, nil), "lost", "lost"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inBubble(t, func(f *fixture) {
				f.replica(tc.run)
				synctest.Sleep(35 * time.Second)
				f.stopMajority()
				synctest.Sleep(40 * time.Second)
				span := f.span("tick report")
				if got := span.Status(); got.Code != codes.Error ||
					!strings.Contains(got.Description, tc.text) || len(got.Description) > 8<<10 ||
					!slices.Contains(span.Attributes(), attribute.String("error.type", tc.kind)) {
					f.Errorf("got %.200v, %v; want %q of type %s", got, span.Attributes(), tc.text, tc.kind)
				}
				f.want(series{"tick.duration.count{error.type=" + tc.kind + ",job.name=report}": 1})
			})
		})
	}
}

func TestWithoutErrorsASpanHasNoText(t *testing.T) {
	t.Parallel()
	for _, run := range []runFunc{takes(0, errors.New("secret")), panics} {
		inBubble(t, func(f *fixture) {
			f.replica(run)
			synctest.Sleep(time.Minute)
			span := f.span("tick report")
			if got := span.Status(); got.Code != codes.Error || got.Description != "" ||
				len(span.Events()) > 0 {
				f.Errorf("got %v and events %v, want an error without text", got, span.Events())
			}
		}, otelquorumlock.WithoutErrors())
	}
}

// A slowStore takes a second for each commit. It fails the first, and repeats the second.
type slowStore struct {
	*checkpointtest.Store
	commits int
}

func (s *slowStore) Advance(
	ctx context.Context, job string, from, to schedule.Checkpoint, work func(context.Context) error,
) error {
	err := s.Store.Advance(ctx, job, from, to, func(ctx context.Context) error {
		err := work(ctx)
		time.Sleep(time.Second)
		if s.commits++; s.commits <= 2 {
			return errors.New("a deferred constraint is violated")
		}
		return err
	})
	if err != nil && s.commits == 2 {
		return s.Advance(ctx, job, from, to, work)
	}
	return err
}

func TestASpanIncludesTheCommit(t *testing.T) {
	t.Parallel()
	inBubble(t, func(f *fixture) {
		s, err := schedule.New(f.client(), schedule.WithObserver(f.telemetry.Ticks()),
			schedule.WithCheckpoints(&slowStore{Store: checkpointtest.New()}))
		f.must(err)
		_, err = s.Add("bill", gocron.DurationJob(time.Minute), f.telemetry.Run(takes(0, nil)),
			schedule.WithExactlyOnce())
		f.must(err)
		s.Start()
		synctest.Sleep(time.Minute)
		f.must(s.Shutdown(context.Background()))
		var got []string
		for _, span := range f.spans.Ended() {
			got = append(got, fmt.Sprintf("%s %v %s", span.Name(),
				span.EndTime().Sub(span.StartTime()).Round(time.Second), span.Status().Description))
		}
		want := []string{
			"claim bill 0s ", "tick bill 1s a deferred constraint is violated",
			"claim bill 0s ",
			"tick bill 1s schedule: the transaction did not commit, and the store repeats it",
			"tick bill 1s ",
		}
		if !slices.Equal(got, want) {
			f.Errorf("got the spans %q, want %q", got, want)
		}
	})
}
