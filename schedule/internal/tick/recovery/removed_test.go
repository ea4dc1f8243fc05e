package recovery

import (
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"
)

var atHalfPast = gocron.CronJob("30 * * * *", false)

// rescheduledAt returns a row whose Since is the time of its edit.
func rescheduledAt(clock string) *Row { return &Row{Since: at(clock), Rescheduled: at(clock)} }

func TestReportOfARemovedTickNamesTheEdit(t *testing.T) {
	play(t, func(s *scene) {
		r := s.at("00:40").replica(options{row: &Row{}})
		s.at("01:10")
		r.Row.Confirm(at("01:05"))
		r = r.edit(options{when: atHalfPast, row: rescheduledAt("01:10")})
		r.scan().want("missed 01:00")
		for _, report := range r.reports {
			if got, want := report.Error(), "has been edited since"; !strings.Contains(got, want) {
				s.Errorf("got %q, want %q in it", got, want)
			}
		}
	})
}

// The list of waiting ticks proves that the tick was due, and that no replica had reported it.
func TestRemovedTickThatWaitedIsReportedAfterARestart(t *testing.T) {
	play(t, func(s *scene) {
		r := s.at("00:40").replica(options{row: &Row{}})
		s.at("01:05")
		r.listWaiting("01:00")
		s.restart(r, withData, 0, 1, 2)
		r = s.at("01:10").replica(options{when: atHalfPast, row: rescheduledAt("01:10")})
		s.at("01:11")
		r.scan().want("lost 01:00")
	})
}

// The replica could not read the row at 01:00. The second edit leaves the times as they are.
func TestEditOfTheOptionsKeepsTheWarningOfARemovedTick(t *testing.T) {
	play(t, func(s *scene) {
		r := s.at("00:40").replica(options{row: &Row{}})
		s.at("01:10")
		r = r.edit(options{when: atHalfPast, row: rescheduledAt("01:10")})
		s.at("01:10:05")
		r = r.edit(options{when: atHalfPast, row: rescheduledAt("01:10"), attempts: 3})
		s.at("01:11")
		r.scan().want("warning 01:00")
	})
}

// A row of every minute misses 01:00, is paused, and becomes hourly while no replica is up. Its 88
// removed ticks get no record, so they cannot push 01:00 out of the history.
func TestPausedTicksThatMayNeverHaveBeenDueCostNoCatchUp(t *testing.T) {
	play(t, func(s *scene) {
		r := s.at("00:59:30").replica(options{when: gocron.DurationJob(time.Minute), row: &Row{}})
		s.at("02:29:30")
		r.pause("01:00:30", "02:29:30")
		r = s.at("02:29:40").replica(options{catchUp: catchUpOne, row: rescheduledAt("02:29:40")})
		s.at("02:31")
		r.scan().want("run 01:00")
	})
}
