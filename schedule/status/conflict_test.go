package status_test

import (
	"testing"

	"github.com/quorumlock/quorumlock/schedule/status"
)

func TestEveryPageShowsAScheduleConflictUntilItEnds(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a, b, bystander := f.replica("web-1"), f.replica("<b>old"), f.replica("admin")
		a.add("report", nightly, takes(0, nil))
		b.add("report", "20 0 * * *", takes(0, errTimeout))
		a.Start()
		b.Start()
		page, metrics := status.Page(a.Scheduler), status.Metrics(a.Scheduler)
		f.until("00:05:00")
		get(f, page, "/").says("The job is on time")
		get(f, metrics, "/").has(sample("schedule_conflict", "report", 0))

		f.until("00:08:00")
		const conflict = "has different schedules: “every day at 00:20” on <b>old," +
			" but “every day at 03:00” on web-1. Each replica runs its own ticks. Finish the deploy"
		for _, p := range []*replica{a, b, bystander} {
			get(f, status.Page(p.Scheduler), "/").
				says("1 of 1 job needs attention", "report "+conflict).has("alert.svg").lacks("<b>old")
		}
		get(f, page, "/?job=report").says("It " + conflict)
		get(f, metrics, "/").has(sample("schedule_conflict", "report", 1))

		f.until("00:20:10")
		get(f, page, "/").says(conflict, "It also failed at 00:20")
		b.stop()
		f.until("00:22:20")
		get(f, page, "/").says("report failed at 00:20").lacks("different schedules")
		get(f, metrics, "/").has(sample("schedule_conflict", "report", 0))
	})
}
