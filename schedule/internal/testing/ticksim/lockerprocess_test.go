package ticksim

import (
	"context"
	"errors"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/google/uuid"
	"github.com/jonboulle/clockwork"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
)

// startOnLocker starts the jobs on a scheduler from Locker.NewScheduler.
func (p *process) startOnLocker(jobs config) {
	locker := orPanic(schedule.NewLocker(p.client, schedule.WithMissed(p.onMissed),
		schedule.WithLockerObserver(&schedule.Observer{Skipped: p.checker.onSkipped, Ended: p.onEnded})))
	zone := time.UTC
	if p.zoned {
		zone = newYork
	}
	p.gocron = orPanic(locker.NewScheduler(gocron.WithLocation(zone),
		gocron.WithStopTimeout(time.Minute), // longer than a freeze
		gocron.WithClock(offsetClock{clockwork.NewRealClock(), p.clock})))
	for _, j := range jobs {
		p.addOnLocker(j)
	}
	p.gocron.Start()
}

// addOnLocker is add for a scheduler from Locker.NewScheduler.
func (p *process) addOnLocker(j jobConfig) {
	opts := []gocron.JobOption{gocron.WithName(j.name), gocron.WithTags(j.name)}
	if j.atStart {
		opts = append(opts, gocron.WithStartAt(gocron.WithStartImmediately()))
	}
	if j.attempts > 1 {
		opts = append(opts, schedule.RepeatUnfinished(true))
	}
	if j.catchUpMissed {
		opts = append(opts, schedule.CatchUpMissed(catchUpWithin))
	}
	task := taskOf(func(ctx context.Context, tick schedule.Tick) error {
		err := p.runner(j)(ctx, tick)
		if errors.Is(err, context.Canceled) {
			p.onInterrupted(tick)
		}
		return err
	})
	if _, err := p.gocron.NewJob(j.when(), task, opts...); err != nil && !p.dead.Load() {
		panic(err)
	}
	p.checker.added(&registration{job: j, by: p, from: time.Now()})
}

// taskOf returns a gocron task that calls run with its tick.
func taskOf(run func(context.Context, schedule.Tick) error) gocron.Task {
	return gocron.NewTask(func(ctx context.Context) error {
		tick, _ := schedule.TickFromContext(ctx)
		return run(ctx, tick)
	})
}

// onFailedClaim returns the option that passes each failed claim of a job to listen. The job must
// be due on whole seconds, which the time of a manual run never is.
func onFailedClaim(listen func(schedule.TickEvent)) gocron.JobOption {
	return gocron.WithEventListeners(gocron.AfterLockError(func(_ uuid.UUID, job string, err error) {
		if failed, ok := errors.AsType[*claim.Error](err); ok {
			tick := schedule.Tick{Job: job, At: failed.At, Manual: failed.At.Nanosecond() != 0}
			listen(schedule.TickEvent{Tick: tick, Err: err})
		} else if err == context.Canceled { // only a manual run that has waited gets this bare error
			listen(schedule.TickEvent{Tick: schedule.Tick{Job: job, Manual: true}, Err: err})
		}
	}))
}
