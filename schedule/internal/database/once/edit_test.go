package once_test

import (
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule"
)

// The row ticks every two minutes from minute 1 on. Each scene begins at minute 3.
func TestPeriodsOfARowThatChanges(t *testing.T) {
	t.Parallel()
	database := func(s *service, err error) { s.store.Load().Fail(err) }
	for name, c := range map[string]struct {
		scene func(*service)
		want  []period // from minute 2 until just after minute 12
	}{
		"a report of a later tick does not hide an absence": {func(s *service) {
			s.putRow(nil)
			until(3.1)
			s.stop()
			until(9)
			s.putRow(every(2))
			database(s, errBroken)
			s.start(1)
			until(10.5)
			database(s, nil)
		}, []period{{9, 10}, {10, 12}}},
		"a pause without replicas is no absence": {func(s *service) {
			s.pause()
			s.stop()
			until(11)
			s.putRow(every(2))
			s.start(1)
			until(11.5)
			s.resume()
		}, []period{{2, 12}}},
		"a row that a new replica finds invalid is not absent": {func(s *service) {
			s.stop()
			s.putRow(gocron.CronJob("typo", false))
			s.start(1)
			until(11)
			s.putRow(every(2))
		}, []period{{2, 12}}},
		"an edit right after an absence keeps the gap": {func(s *service) {
			s.putRow(nil)
			until(9)
			database(s, errBroken)
			s.putRow(every(4))
			until(9.5)
			s.putRow(every(6))
			until(10)
			database(s, nil)
		}, []period{{9, 12}}},
		"a return in the future can be put off": {func(s *service) {
			s.putRow(nil)
			until(3.5)
			s.restoreRow(every(4), 7)
			until(4)
			s.restoreRow(every(6), 11)
		}, []period{{11, 12}}},
		"a Since in the future suspends the ticks that both schedules have": {func(s *service) {
			s.restoreRow(every(4), 11)
			until(3.5)
			s.wantLog(1, "WARN.*ticks before the row's Since do not run")
		}, []period{{2, 12}}},
		"a lower Since lets a backfill reach further back": {func(s *service) {
			s.before(s.transactions.Load()+1, func() { s.backfill(-12) })
			s.restoreRow(every(6), -3)
		}, []period{{-3, 0}, {0, 6}, {6, 12}}},
		"a backfill after an absence starts at its own time": {func(s *service) {
			s.putRow(nil)
			until(3.1)
			s.stop()
			until(11)
			s.putRow(every(6))
			s.setCheckpoint(1, 1)
			s.start(1)
		}, []period{{1, 12}}},
		"an edit before the row's end leaves no gap": {func(s *service) {
			s.putRowWith(every(6), minute(3), schedule.WithStopAt(minute(11)))
			until(9)
			s.putRow(every(6))
		}, []period{{2, 6}, {6, 12}}},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(s *service) {
				until(1)
				s.putRow(every(2))
				s.start(1)
				until(3)
				c.scene(s)
				until(12.5)
				s.wantPeriods("bill", append([]period{{1, 2}}, c.want...))
			})
		})
	}
}

// The row has run its ticks at the minutes 2 and 4 without the option. Each scene begins at 4.5.
func TestPeriodsOfARowThatGainsTheOption(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		scene func(*service)
		want  period
	}{
		"after an absence between two ticks": {func(s *service) {
			s.putRow(nil)
			until(5)
			s.putRow(every(12))
		}, period{5, 12}},
		"with an edit that leaves out a tick": {func(s *service) {
			s.stop()
			until(9)
			s.putRow(every(4))
			s.start(1)
		}, period{4, 12}},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(s *service) {
				until(1)
				s.putPlainRow(every(2))
				s.start(1)
				until(4.5)
				c.scene(s)
				until(12.5)
				s.wantPeriods("bill", []period{plainRun(2), plainRun(4), c.want})
			})
		})
	}
}

// The replica knows only an estimate, which lacks the owed tick of minute 2.
func TestEditsBeforeTheFirstLoadKeepAnOwedTick(t *testing.T) {
	inBubble(t, func(s *service) {
		s.setCheckpoint(0, 2)
		s.store.Load().Fail(errBroken)
		until(2.5)
		s.putRowWith(every(1), time.Time{})
		s.start(1)
		until(2.6)
		s.putRow(every(2))
		until(2.7)
		s.putRow(gocron.DurationJob(30 * time.Second))
		until(2.8)
		s.store.Load().Fail(nil)
		until(3.2)
		s.wantPeriods("bill", []period{{0, 2}, {2, 3}})
	})
}

func TestEditOfARowThatStaysStoppedEnablesNothing(t *testing.T) {
	inBubble(t, func(s *service) {
		until(1)
		s.putRowWith(every(2), minute(1), schedule.WithStopAt(minute(3)))
		s.start(1)
		until(5)
		s.putRowWith(every(4), minute(5), schedule.WithStopAt(minute(3)))
		until(6)
		s.wantPeriods("bill", []period{{1, 2}})
		s.wantLog(0, "WARN|past a period")
	})
}

// The new schedule has no time since the checkpoint, and none before its end.
func TestEditThatEndsARowWarnsOnlyOfItsOwnTimes(t *testing.T) {
	inBubble(t, func(s *service) {
		s.setCheckpoint(0, 2)
		until(3)
		s.putRowWith(every(60), minute(3), schedule.WithStopAt(minute(4)))
		s.start(1)
		until(3.5)
		s.wantLog(0, "WARN|past a period")
	})
}

func TestRowThatOwesTicksAndGetsAFutureSinceWarnsAtOnce(t *testing.T) {
	inBubble(t, func(s *service) {
		until(0.5)
		s.putRow(every(1))
		s.start(1)
		until(0.6)
		s.pause()
		until(1.5)
		s.restoreRow(every(2), 30)
		until(2)
		s.wantLog(1, "WARN.*ticks before the row's Since do not run")
	})
}

// A row that has retired would count as absent when it is renewed.
func TestRowStaysUntilItsWithStopAt(t *testing.T) {
	inBubble(t, func(s *service) {
		s.setCheckpoint(-120, 0)
		s.putRowWith(every(120), minute(-200), schedule.WithStopAt(minute(100)))
		s.define(s.added, "rare", every(120), nil)
		r := s.start(1)
		until(75)
		if got := r.Jobs(); len(got) != 2 {
			s.Errorf("got %+v, want both jobs over an hour after their last ticks", got)
		}
	})
}

// Polls become rarer while a tick is owed. That time must not include the wait until it was due.
func TestTickThatIsPausedForSecondsStartsSoonAfterResume(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*service){
		"without a change": func(s *service) {
			s.setCheckpoint(0, 10)
			s.restoreRow(every(10), -1)
		},
		"after earlier times": func(s *service) { s.setCheckpoint(0, 60); s.putRow(every(10)) },
		"after later times":   func(s *service) { s.setCheckpoint(0, 0.5); s.putRow(every(10)) },
		"after an absence": func(s *service) {
			s.setCheckpoint(0, 10)
			s.start(1)
			until(1.5)
			s.putRow(every(10))
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(s *service) {
				until(1)
				change(s)
				if len(s.replicas) == 0 {
					s.start(1)
				}
				until(9)
				s.pause()
				until(10.1)
				s.resume()
				until(10.25)
				s.wantCommits("bill", 10)
			})
		})
	}
}
