package elector_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

func TestAnElectorTakesOverWithoutAnOption(t *testing.T) {
	t.Parallel()
	crashBeforeTick := func(e *election, wantRuns int32) {
		leader, _ := e.join(), e.join()
		e.sleepUntil(119 * time.Second)
		e.cut(leader)
		e.sleepUntil(175 * time.Second)
		if got := e.runs.Load(); got != wantRuns {
			e.Errorf("got %d runs, want %d", got, wantRuns)
		}
	}
	inElection(t, "the default lease", func(e *election) { crashBeforeTick(e, 2) })
	inElection(t, "a long lease", func(e *election) {
		e.config.TTL = 50 * time.Second
		crashBeforeTick(e, 2)
	})
	inElection(t, "a job with a distant deadline", func(e *election) {
		ctx, cancel := context.WithTimeout(e.Context(), time.Hour)
		defer cancel()
		e.jobOpts = []gocron.JobOption{gocron.WithContext(ctx)}
		crashBeforeTick(e, 2)
	})
	inElection(t, "the smallest limit starts nothing late", func(e *election) {
		e.opts = options{schedule.WithTakeover(time.Millisecond)}
		crashBeforeTick(e, 1)
	})
}

func TestAStandbyAnswersAHealthCheckAtOnce(t *testing.T) {
	t.Parallel()
	inElection(t, "at a whole minute", func(e *election) {
		e.crontab("0 0 0 * * *")
		_, standby := e.join(), e.join()
		e.sleepUntil(time.Minute)
		brief, cancel := context.WithTimeout(e.Context(), 2*time.Second)
		defer cancel()
		for _, ctx := range []context.Context{context.Background(), brief} {
			began := time.Now()
			if err := standby.IsLeader(ctx); !errors.Is(err, redlock.ErrHeld) || time.Since(began) > 0 {
				e.Errorf("got %v after %v, want ErrHeld at once", err, time.Since(began))
			}
		}
	})
}
