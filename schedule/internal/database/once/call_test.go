package once_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/schedule"
)

// onStart makes the replicas call f between the claim and the transaction of each run.
func (s *service) onStart(f func()) {
	s.options = append(s.options,
		schedule.WithObserver(&schedule.Observer{Started: func(schedule.TickEvent) { f() }}))
}

func (s *service) rerun(at float64) {
	s.Helper()
	_, err := schedule.Rerun(s.Context(), s.operator, "bill", minute(at))
	s.must(err)
}

func TestRunTriesAgainAtOnceIfItsCopyWasOutOfDate(t *testing.T) {
	inBubble(t, func(s *service) {
		s.define(s.added, "bill", every(1), nil)
		s.before(1, func() { s.setCheckpoint(0.5, 1) })
		s.start(1)
		until(1.01)
		s.wantPeriods("bill", []period{{0.5, 1}})
		s.wantLog(0, "WARN|past a period")
	})
}

func TestRunGivesUpIfItsCheckpointKeepsChanging(t *testing.T) {
	inBubble(t, func(s *service) {
		s.define(s.added, "bill", every(1), nil)
		s.hook = func(_ context.Context, _ string, advance func() error) error {
			s.setCheckpoint(0.25*float64(s.transactions.Load()), 1)
			return advance()
		}
		s.start(1)
		until(1.01)
		s.wantCommits("bill")
		s.wantLog(1, "run failed")
		s.wantLog(0, "run failed.*(did not begin|has passed)")
		if got := s.transactions.Load(); got > 3 {
			s.Errorf("got %d transactions, want two and at most a probe", got)
		}
	})
}

func TestLateCommitOfAnEarlierAttemptIsASuccess(t *testing.T) {
	inBubble(t, func(s *service) {
		s.define(s.added, "bill", every(1), takes(0, errBroken))
		s.before(2, func() { s.setCheckpoint(1, 2) })
		s.start(1)
		until(1.5)
		s.wantFate("bill", 1, schedule.FateSucceeded)
		s.wantLog(0, "not started|in spite of an error")
	})
}

func TestRerunEndsTheBackoffOfTheLaterTicks(t *testing.T) {
	inBubble(t, func(s *service) {
		s.define(s.added, "bill", every(1), func(_ context.Context, tick schedule.Tick) error {
			if tick.At.Equal(minute(1)) && !tick.Rerun {
				return errBroken
			}
			return nil
		})
		s.start(1)
		until(2.51)
		s.rerun(1)
		until(2.53)
		s.wantCommits("bill", 1, 2)
	})
}

// The tick of minute 1 has failed. The nodes store no report, so they still show it as owed, and
// only the replica can refuse the rerun.
func TestRefusalOfARerunSaysWhyTheTickIsNotOwed(t *testing.T) {
	t.Parallel()
	for reason, change := range map[string]func(*service){
		"an edit of the job has removed this tick":  func(s *service) { s.putRow(every(10)) },
		"the job's checkpoint has passed this tick": func(s *service) { s.setCheckpoint(1.5, 2) },
	} {
		t.Run(reason, func(t *testing.T) {
			inBubble(t, func(s *service) {
				s.useFakeNode()
				s.define(s.rows, "bill", every(1), takes(0, errBroken))
				s.start(1)
				until(1.3)
				s.node.Refuse("ERR broken", "owed")
				change(s)
				until(1.8)
				_, err := schedule.Rerun(s.Context(), s.operator, "bill", minute(1))
				if err == nil {
					s.Error("the rerun has started")
				}
				s.wantLog(1, "(?s)request ruled out.*"+reason)
				s.wantLog(3, `run failed.* at=\S+00:01:00`)
			})
		})
	}
}

func TestFailedRequestsLogOnlyARetryThatFollows(t *testing.T) {
	inBubble(t, func(s *service) {
		s.define(s.added, "bill", every(1), takes(0, errBroken))
		s.start(1)
		until(0.5)
		_, err := schedule.Trigger(s.Context(), s.operator, "bill")
		s.must(err)
		until(0.9)
		s.wantLog(1, "run failed")
		s.wantLog(0, "retry_at")
		if got := len(s.callsOf("bill")); got != 1 {
			s.Errorf("got %d calls of the manual run, want 1", got)
		}
		until(1.3) // the third attempt has failed, so the rerun is followed by a backoff of 40 s
		s.rerun(1)
		until(1.4)
		s.wantLog(1, `run failed.* retry_at=\S+00:01:58`)
		s.wantLog(0, "was interrupted")
	})
}

// The job ticks every two minutes. Each scene ends with a manual run.
func TestManualRunsAroundTheBoundsOfAJob(t *testing.T) {
	t.Parallel()
	const startsLater = "the next period starts at"
	for name, c := range map[string]struct {
		opts    []schedule.JobOption
		prepare func(*service)
		at      time.Time
		refusal string
		from    float64 // of the period, unless the run is refused
	}{
		"behind an owed tick": {
			prepare: (*service).pause, at: minute(3), refusal: "must first commit"},
		"long before WithStartAt": {
			opts: []schedule.JobOption{schedule.WithStartAt(minute(6))}, at: minute(3), from: 0},
		"in the first period of WithStartAt": {
			opts: []schedule.JobOption{schedule.WithStartAt(minute(6))}, at: minute(5), from: 4},
		"in the time that WithStartAt gives up": {
			opts:    []schedule.JobOption{schedule.WithStartAt(minute(6))},
			prepare: func(s *service) { s.setCheckpoint(0, 2) },
			at:      minute(3), refusal: startsLater},
		"a millisecond after a scheduled time": {
			opts: []schedule.JobOption{schedule.WithStartAt(minute(6))},
			at:   minute(2), refusal: "only a millisecond earlier"},
		"well before a rename": {
			opts: []schedule.JobOption{
				schedule.WithStartAt(minute(2)), schedule.WithStopAt(minute(6))},
			prepare: func(s *service) {
				s.define(s.rows, "new", every(2), nil, schedule.WithStartAt(minute(6)))
				s.mu.Lock()
				defer s.mu.Unlock()
				s.rows["new"] = withSince(s.rows["new"], minute(4))
			}, at: minute(1.5), from: 0},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(s *service) {
				r := s.start(1)
				s.define(s.added, "bill", every(2), nil, c.opts...)
				until(0.5)
				job := s.add(r)
				until(1)
				if c.prepare != nil {
					c.prepare(s)
				}
				s.must(schedule.Refresh(s.Context(), s.operator))
				time.Sleep(time.Until(c.at))
				s.must(job.RunNow())
				time.Sleep(5 * time.Second)
				got := s.callsOf("bill")
				if c.refusal != "" {
					s.wantLog(1, "manual run refused.*"+c.refusal)
				} else if len(got) != 1 || !got[0].Previous.Equal(minute(c.from)) {
					s.Errorf("got %+v, want a manual run from minute %v:\n%s", got, c.from, &s.log)
				}
			})
		})
	}
}

func withSince(row schedule.Job, since time.Time) schedule.Job {
	row.Since = since
	return row
}

func TestManualRunDoesNotBillTheRestOfAnAbsence(t *testing.T) {
	inBubble(t, func(s *service) {
		s.setCheckpoint(0, 60)
		s.start(1)
		until(1)
		s.restoreRow(every(60), 1.9)
		until(1.5)
		_, _ = schedule.Trigger(s.Context(), s.operator, "bill")
		until(1.8)
		s.wantPeriods("bill", nil)
	})
}

// The job has a WithStartAt of minute 1, and ticks every ten minutes.
func TestWithStartAtWarnsOnlyOfTicksThatItLeavesOut(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		done, next float64
		want       period
		warnings   int
	}{
		"a tick of a former schedule":        {0, 0.5, period{0, 10}, 1},
		"a backfill of the first period":     {0, 0, period{0, 10}, 0},
		"a backfill from before that period": {-20, -20, period{0, 10}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(s *service) {
				until(9.5)
				s.setCheckpoint(c.done, c.next)
				s.define(s.added, "bill", gocron.CronJob("*/10 * * * *", false), nil,
					schedule.WithStartAt(minute(1)))
				s.start(1)
				until(10.1)
				s.wantPeriods("bill", []period{c.want})
				s.wantLog(c.warnings, "WARN.*were left out")
			})
		})
	}
}

// The job is new, so the time before WithStartAt is no gap. Only its history can show that.
func TestFirstPeriodWithoutAHistory(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		fault func(*service)
		gaps  int
	}{
		"Redis fails":      {func(s *service) { s.node.Refuse("ERR broken", "ticks") }, 1},
		"Redis is flushed": {func(s *service) { s.node.Flush() }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(s *service) {
				s.useFakeNode()
				s.onStart(func() { c.fault(s) })
				s.define(s.added, "bill", every(1), nil, schedule.WithStartAt(minute(3)))
				s.start(1)
				until(3.05)
				s.wantPeriods("bill", []period{{2, 3}})
				s.wantLog(c.gaps, "past a period")
			})
		})
	}
}

func TestBackfillDoesNotGuessItsStartWithoutTheHistory(t *testing.T) {
	inBubble(t, func(s *service) {
		s.useFakeNode()
		s.onStart(func() { s.node.Refuse("ERR broken", "ticks") })
		s.define(s.added, "bill", every(1), nil)
		s.backfill(-0.5) // a manual run may have ended a period just before
		s.start(1)
		until(0.55)
		s.wantCommits("bill")
		s.wantLog(1, "run failed.*no answer from Redis")
	})
}

// A repeatingStore rolls each transaction back once, as after a serialization failure.
type repeatingStore struct{ *service }

func (r repeatingStore) Advance(
	ctx context.Context, job string, from, to schedule.Checkpoint, work workFunc,
) error {
	_ = r.service.Advance(ctx, job, from, to, func(ctx context.Context) error {
		return errors.Join(work(ctx), errBroken)
	})
	return r.service.Advance(ctx, job, from, to, work)
}

func TestStoreMayRepeatItsTransaction(t *testing.T) {
	inBubble(t, func(s *service) {
		s.define(s.added, "bill", every(1), nil)
		s.startOn(s.client(), repeatingStore{s})
		until(1.01)
		s.wantCommits("bill", 1)
	})
}

func TestSkipReportsItsTicksAfterALostAnswerToCommit(t *testing.T) {
	inBubble(t, func(s *service) {
		s.hook = func(_ context.Context, _ string, advance func() error) error {
			return errors.Join(advance(), errBroken)
		}
		s.define(s.added, "bill", every(1), nil)
		r := s.start(1)
		until(0.5)
		s.pause()
		until(1.5)
		s.must(r.Skip(s.Context(), "bill", minute(1)))
		s.wantLog(1, "given up by Skip")
		s.wantFate("bill", 1, schedule.FateGivenUp)
	})
}

func TestSkipGivesUpOnALongRun(t *testing.T) {
	inBubble(t, func(s *service) {
		s.define(s.added, "bill", every(1), takes(50*time.Second, nil))
		r := s.start(1)
		until(1.1)
		for _, timeout := range []time.Duration{time.Minute, 1050 * time.Millisecond} {
			ctx, cancel := context.WithTimeout(s.Context(), timeout)
			began := time.Now()
			err := r.Skip(ctx, "bill", minute(1))
			cancel()
			took := time.Since(began)
			if err == nil || !strings.Contains(err.Error(), "cancel it") || took > 7*time.Second {
				s.Errorf("with a timeout of %v: got %v after %v, want advice within 7 s",
					timeout, err, took)
			}
		}
	})
}

// The replica's database turns into a standby after each job has committed once.
func TestOneRefusedTransactionKeepsAllJobsFromClaiming(t *testing.T) {
	inBubble(t, func(s *service) {
		s.hook = func(_ context.Context, _ string, advance func() error) error {
			if time.Now().After(minute(3.5)) {
				return errBroken
			}
			return advance()
		}
		s.define(s.added, "first", every(2), nil)
		s.define(s.added, "second", every(3), nil)
		s.start(1)
		until(6.1)
		s.wantLog(1, "run failed.*job=first")
		s.wantLog(0, "run failed.*job=second")
	})
}

func TestBlockedJobIsNotClaimedAgainWhileOthersCommit(t *testing.T) {
	inBubble(t, func(s *service) {
		s.hook = func(_ context.Context, job string, advance func() error) error {
			if job == "bill" {
				return errBroken
			}
			return advance()
		}
		until(0.95)
		s.define(s.added, "bill", every(1), nil)
		s.define(s.added, "other", gocron.DurationJob(2*time.Second), nil)
		s.start(1)
		until(1.3)
		s.wantLog(1, "run failed.*job=bill")
	})
}

// The replica dies between its commit and the result.
func TestCheckpointCorrectsTheHistory(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		back    float64 // when another replica starts
		refused string  // a script that fails at first
	}{
		"while no tick is due": {1.5, ""},
		"before the next tick": {4.1, ""},
		"after a failed peek":  {1.5, "peek"},
		"after a failed read":  {1.5, "ticks"},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(s *service) {
				s.useFakeNode()
				s.define(s.added, "bill", gocron.CronJob("1,4 * * * *", false), nil)
				client, cut := s.clientOn("dying", []*fakenode.Node{s.node})
				s.before(1, cut)
				s.startOn(client, s)
				until(1.01)
				s.stop()
				until(c.back)
				s.node.Refuse("ERR broken", c.refused)
				s.start(1)
				until(c.back + 0.05)
				s.node.Refuse("", c.refused)
				until(c.back + 1.3)
				s.wantFate("bill", 1, schedule.FateSucceeded)
			})
		})
	}
}

func TestJobThatCommitsByItselfKeepsItsOwnResult(t *testing.T) {
	inBubble(t, func(s *service) {
		s.define(s.added, "bill", every(1), func(ctx context.Context, tick schedule.Tick) error {
			s.setCheckpoint(1, 2)
			return takes(20*time.Second, errBroken)(ctx, tick)
		})
		s.start(1)
		until(1.1)
		s.start(1)
		until(1.7)
		s.wantFate("bill", 1, schedule.FateFailed)
	})
}

func TestOnlyALateFirstAttemptIsMissed(t *testing.T) {
	inBubble(t, func(s *service) {
		s.define(s.added, "bill", every(1), func(_ context.Context, tick schedule.Tick) error {
			if tick.At.Equal(minute(0)) && tick.Attempt == 1 {
				return errBroken
			}
			return nil
		})
		s.setCheckpoint(-1, 0)
		until(0.7)
		s.start(1)
		until(1.1)
		got := s.callsOf("bill")
		if len(got) != 3 || !got[0].Missed || got[1].Missed || got[2].Missed {
			s.Errorf("got %+v, want a missed tick, its retry, and a tick on time", got)
		}
	})
}
