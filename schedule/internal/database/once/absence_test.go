package once_test

import (
	"context"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule"
)

// The row is done through minute 10, and owes the ticks at 20, 30 and 40. At minute 45 it gets a
// new Since. No replica that saw this is left when the ticks can commit.
func TestOnlyAnAbsenceGivesUpOwedPeriods(t *testing.T) {
	typo := gocron.CronJob("typo", false)
	put := func(s *service, when gocron.JobDefinition) {
		if when == nil {
			s.putRow(nil)
		} else {
			s.define(s.rows, "bill", when, takes(0, errBroken))
			s.must(schedule.Refresh(s.Context(), s.operator))
		}
		time.Sleep(time.Minute)
	}
	for name, c := range map[string]struct {
		change func(*service)
		want   []period // after minute 10
	}{
		"an edit keeps the owed periods": {
			change: func(s *service) { put(s, every(30)) },
			want:   []period{{10, 60}},
		},
		"an edit with the same next tick keeps the owed periods": {
			change: func(s *service) { put(s, every(20)) },
			want:   []period{{10, 60}},
		},
		"an edit with the same times keeps the owed periods": {
			change: func(s *service) {
				s.stop()
				put(s, every(10))
			},
			want: []period{{10, 50}, {50, 60}},
		},
		"an edit while no replica runs keeps the owed periods": {
			change: func(s *service) {
				s.stop()
				put(s, every(20))
			},
			want: []period{{10, 60}},
		},
		"an edit before Redis is wiped keeps the owed periods": {
			change: func(s *service) {
				put(s, every(20))
				s.stop()
				s.wipe()
			},
			want: []period{{10, 60}},
		},
		"a row that is invalid at first keeps the owed periods": {
			change: func(s *service) {
				put(s, typo)
				put(s, every(20))
			},
			want: []period{{10, 60}},
		},
		"a row that is invalid until a deploy keeps the owed periods": {
			change: func(s *service) {
				put(s, typo)
				s.stop()
				put(s, every(20))
			},
			want: []period{{10, 60}},
		},
		"a row that is invalid across a deploy keeps the owed periods": {
			change: func(s *service) {
				put(s, typo)
				s.deploy()
				until(57)
				put(s, every(10))
			},
			want: []period{{10, 60}},
		},
		"a row that was absent starts at its new Since": {
			change: func(s *service) {
				put(s, nil)
				put(s, every(20))
			},
			want: []period{{46, 60}},
		},
		"a row that was absent and then invalid starts at its new Since": {
			change: func(s *service) {
				put(s, nil)
				put(s, typo)
				put(s, every(20))
			},
			want: []period{{47, 60}},
		},
		"a row that was absent until a deploy starts at its new Since": {
			change: func(s *service) {
				put(s, nil)
				s.stop()
				put(s, every(20))
			},
			want: []period{{46, 60}},
		},
		"a row that returns with the same times starts at its new Since": {
			change: func(s *service) {
				put(s, nil)
				s.stop()
				until(57)
				put(s, every(10))
			},
			want: []period{{57, 60}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(s *service) {
				until(1)
				s.define(s.rows, "bill", every(10), failsAt(20))
				s.start(1)
				until(45)
				c.change(s)
				s.stop()
				fixed := s.rows["bill"]
				s.define(s.rows, "bill", fixed.When, nil)
				s.editRow(func(row *schedule.Job) { row.Since = fixed.Since })
				s.start(2)
				until(61)
				s.wantPeriods("bill", append([]period{{1, 10}}, c.want...))
			})
		})
	}
}

// The row is done through minute 10. At minute 45 it gets a new Since, as from updated_at.
func TestNewSinceKeepsThePeriodsThatReplicasReport(t *testing.T) {
	for name, hold := range map[string]func(*service) (release func()){
		"while the database is down": func(s *service) func() {
			s.store.Load().Fail(errBroken)
			return func() { s.store.Load().Fail(nil) }
		},
		"during a pause": func(s *service) func() {
			s.must(schedule.Pause(s.Context(), s.operator, "bill", ""))
			return func() { s.must(schedule.Resume(s.Context(), s.operator, "bill")) }
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(s *service) {
				until(1)
				s.putRow(every(10))
				s.start(1)
				until(15)
				release := hold(s)
				until(45)
				s.putRow(every(10))
				until(46)
				s.stop()
				release()
				s.start(1)
				until(51)
				s.wantPeriods("bill", []period{{1, 10}, {10, 50}})
			})
		})
	}
}

// restoreRow stores the row "bill" with a Since in the past.
func (s *service) restoreRow(when gocron.JobDefinition, since float64) {
	s.putRowWith(when, minute(since))
}

func TestRowThatWasSeenAbsentStartsAtAnEarlierSince(t *testing.T) {
	inBubble(t, func(s *service) {
		until(1)
		s.putRow(every(10))
		s.start(1)
		until(15)
		s.putRow(nil)
		until(20)
		s.wipe() // only the replica now knows of the absence
		until(70)
		s.putRow(nil) // a load long after the coming Since lacks the row
		until(75)
		s.restoreRow(every(10), 55)
		until(76)
		s.wantPeriods("bill", []period{{1, 10}, {55, 60}, {60, 70}})
	})
}

func TestAbsenceAfterAnEditLeavesNoGap(t *testing.T) {
	inBubble(t, func(s *service) {
		until(1)
		s.define(s.rows, "bill", every(10), failsAt(20))
		s.start(1)
		until(45)
		s.define(s.rows, "bill", every(20), failsAt(20))
		s.must(schedule.Refresh(s.Context(), s.operator))
		until(47)
		s.putRow(nil)
		until(49)
		s.restoreRow(every(20), 45)
		until(61)
		s.wantPeriods("bill", []period{{1, 10}, {10, 60}})
	})
}

func TestAbsenceBeforeTheLastTickLeavesNoGap(t *testing.T) {
	inBubble(t, func(s *service) {
		s.start(1) // it sees the row only after the edit
		until(1)
		s.define(s.rows, "bill", every(10), nil)
		s.start(1)
		until(15)
		s.putRow(every(20))
		until(21)
		s.wantPeriods("bill", []period{{1, 10}, {10, 20}})
	})
}

func TestRowThatTheNodesHaveForgottenStartsAtItsSince(t *testing.T) {
	for name, c := range map[string]struct {
		every time.Duration
		wiped bool
		want  []period
	}{
		"a row with the same times starts at its Since": {
			every: 10, want: []period{{20005, 20010}}},
		"a row with other times continues from its checkpoint": {
			every: 15, want: []period{{10, 20010}}},
		"a row continues from its checkpoint if Redis was wiped": {
			every: 10, wiped: true, want: []period{{10, 20010}}},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(s *service) {
				until(1)
				s.putRow(every(10))
				s.start(1)
				until(15)
				if s.stop(); c.wiped {
					s.wipe()
				}
				until(20005) // two weeks
				s.define(s.rows, "bill", every(c.every), nil)
				s.start(1)
				until(20011)
				s.wantPeriods("bill", append([]period{{1, 10}}, c.want...))
			})
		})
	}
}

func TestRowThatIsInvalidAtFirstKeepsItsOwedTicks(t *testing.T) {
	inBubble(t, func(s *service) {
		until(1)
		s.define(s.rows, "bill", every(10), failsAt(20))
		s.start(1)
		until(35)
		s.putRow(gocron.CronJob("typo", false))
		until(36)
		s.putRow(every(20))
		until(45)
		s.wantPeriods("bill", []period{{1, 10}, {10, 20}, {20, 40}})
	})
}

func TestEditDuringARollbackRepeatsNoPeriod(t *testing.T) {
	inBubble(t, func(s *service) {
		until(1)
		s.putRow(every(10))
		s.start(1)
		until(15)
		s.editRow(func(row *schedule.Job) { row.Options = nil })
		until(35)
		s.stop()
		s.putRow(every(20))
		s.start(1)
		until(41)
		s.wantPeriods("bill", []period{{1, 10}, plainRun(20), plainRun(30), {30, 40}})
	})
}

func TestDeletedRowWarnsOnlyOfTicksThatItOwed(t *testing.T) {
	inBubble(t, func(s *service) {
		until(1)
		s.define(s.rows, "bill", every(10), failsAt(20))
		s.define(s.rows, "remind", gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(minute(5))),
			func(ctx context.Context, tick schedule.Tick) error {
				s.mu.Lock()
				delete(s.rows, "remind")
				s.mu.Unlock()
				s.must(schedule.Refresh(ctx, s.operator))
				return takes(3*time.Second, nil)(ctx, tick)
			})
		s.start(2)
		until(45)
		s.putRow(nil)
		until(60)
		s.wantCommits("remind", 5)
		s.wantLog(0, `while it owed.*job=remind`)
		s.wantLog(2, `WARN.*while it owed.*job=bill first=\S+00:20:00.000Z owed=3`) // on each replica
	})
}

// The row is done through minute 10, is left out at minute 15 or 45, and returns with a new Since.
func TestTheWarningsOfAGapNameItsFirstTickAndARemedy(t *testing.T) {
	t.Parallel()
	const (
		enabled = `WARN.*row is enabled again.*`
		remedy  = `#fill-a-gap" job=bill first=\S+00:20:00.000Z `
		from    = `from=\S+00:10:00.000Z through=\S+`
	)
	t.Run("owed ticks", func(t *testing.T) {
		inBubble(t, func(s *service) {
			until(1)
			s.define(s.rows, "bill", every(10), failsAt(20))
			s.start(1)
			until(45)
			s.putRow(nil)
			until(65)
			s.putRow(every(10))
			until(71)
			s.wantPeriods("bill", []period{{1, 10}, {65, 70}})
			s.wantLog(1, `WARN.*row vanished.*WithStopAt.* first=\S+00:20:00.000Z owed=3`)
			s.wantLog(1, enabled+remedy+from+"01:05:00.000Z")
		})
	})
	t.Run("no tick", func(t *testing.T) {
		inBubble(t, func(s *service) {
			until(1)
			s.define(s.rows, "bill", every(10), nil)
			s.start(1)
			until(15)
			s.putRow(nil)
			until(18)
			s.putRow(every(10))
			until(21)
			s.wantPeriods("bill", []period{{1, 10}, {18, 20}})
			s.wantLog(1, enabled+`#bill-each-customer" job=bill `+from+"00:18:00.000Z")
		})
	})
}
