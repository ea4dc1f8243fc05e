package wrapper_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/internal/testing/lockertest"
)

func TestAStopWithAContextReportsItsInterruptedRunBeforeItReturns(t *testing.T) {
	t.Parallel()
	for name, stop := range map[string]func(gocron.Scheduler, context.Context) error{
		"StopJobsWithContext": gocron.Scheduler.StopJobsWithContext,
		"ShutdownWithContext": gocron.Scheduler.ShutdownWithContext,
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				p := f.program("a")
				_, err := p.NewJob(lockertest.EveryMinute(), gocron.NewTask(func(ctx context.Context) error {
					<-ctx.Done()
					return ctx.Err()
				}), gocron.WithName("job"))
				f.Must(err)
				f.UntilMinute(1.5)
				ctx, cancel := context.WithTimeout(f.Context(), 10*time.Second)
				defer cancel()
				f.Must(stop(p.Scheduler, ctx))
				if got := f.Missed(); len(got) != 1 || !errors.Is(got[0].Err, schedule.ErrTickLost) {
					f.Errorf("got the reports %v, want one of a lost tick", got)
				}
			})
		})
	}
}
