package recovery

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
)

// An hourly row is edited just after 01:00, and again before its new offset has passed.
func TestABriefScheduleWithASpreadPassesOnOnlyItsOwnPeriods(t *testing.T) {
	t.Parallel()
	for brief, inherits := range map[string]bool{
		"every 30 minutes, plus 29s": true,
		"every 2 hours, plus 29s":    false,
	} {
		synctest.Test(t, func(t *testing.T) {
			j, _ := newHourlyJob(t, redlocktest.Start(t, 3), "replica")
			period := time.Now().Truncate(24 * time.Hour).Add(time.Hour)
			ms := func(d time.Duration) int64 { return period.Add(d).UnixMilli() }
			l := &lineage{job: j, others: map[string]spec.Other{}, own: []jobscript.FormerSchedule{
				{Description: brief, Since: ms(time.Second), Until: ms(10 * time.Second)},
				{Description: j.Spec.Description(), Since: ms(-time.Hour), Until: ms(time.Second)},
			}}
			j.Row = &Row{}
			j.Spec.Bounds.Offset = 29 * time.Second
			for _, f := range l.own {
				l.others[f.Description] = j.Spec.Other(f.Description)
			}
			if got := l.formerTime(period.Add(j.Spec.Bounds.Offset)); got.Equal(period) != inherits {
				t.Errorf("after %q: got the former time %v, want inherited: %v", brief, got, inherits)
			}
		})
	}
}

// The edit at 02:00:05 adds a spread, and the database's clock is 35 s ahead. No node would vote
// for a claim of 02:00:29 yet.
func TestInheritedTickThatIsNotDueHoldsBackNoReport(t *testing.T) {
	play(t, func(s *scene) {
		r := s.at("00:30").replica(options{row: &Row{}})
		s.at("02:00:05")
		r = r.edit(options{bounds: plus29s, row: &Row{Since: at("02:00:40")}})
		r.scan().want("missed 01:00:29")
	})
}

// The tick of 01:00 waits for its catch-up run. Deploys then give the job a spread of 29 s.
func TestWaitingTickRunsUnlessTheNewOffsetReplacesIt(t *testing.T) {
	t.Parallel()
	later := spec.Bounds{StartAt: at("05:00")}
	for name, row := range map[string]struct {
		deploys []options
		want    string
	}{
		"the same calendar": {[]options{{}, {bounds: plus29s}}, "run 01:00:29"},
		"another calendar":  {[]options{{when: halfHourly}, {bounds: plus29s}}, "run 01:00"},
		"the new schedule lacks the period": {
			[]options{{}, {bounds: spec.Bounds{Offset: plus29s.Offset, StartAt: later.StartAt}}},
			"run 01:00"},
		"the schedule in between lacks the period": {
			[]options{{when: halfHourly}, {bounds: later}, {bounds: plus29s}}, "run 01:00"},
	} {
		playAs(t, name, func(s *scene) {
			r := s.at("00:45").replica(row.deploys[0])
			s.at("01:10")
			r.listWaiting("01:00")
			for _, o := range row.deploys[1:] {
				time.Sleep(5 * time.Minute)
				o.catchUp = catchUpOne
				r = s.replica(o)
			}
			r.scan().want(row.want)
		})
	}
}

func TestSuspendedRowDropsItsWaitingTick(t *testing.T) {
	play(t, func(s *scene) {
		r := s.at("00:30").replica(options{catchUp: catchUpOne, row: &Row{}})
		s.at("01:05")
		r.listWaiting("01:00")
		s.at("01:10")
		r.edit(options{catchUp: catchUpOne, row: &Row{Since: at("23:00")}}).scan().want()
	})
}
