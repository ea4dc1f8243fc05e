package status_test

import (
	"regexp"
	"testing"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
)

func TestASingleNodeIsCalledRedis(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.nodes = f.nodes[:1]
		p := f.program("web-1")
		p.add("sync", minutely, takes(0, nil))
		p.Start()
		jargon := []string{"majority", "nodes vote", "node vote", "ost nodes", "few nodes", "no vote"}
		f.until("00:01:10")
		get(f, p.page, "/").says("Redis is available").lacks(jargon...)
		get(f, p.health, "/").says("ok: Redis is available")
		f.freeze(1)
		f.until("00:02:45")
		get(f, p.page, "/").says("Redis is unavailable", "node-0:6379: cannot be reached. Start").
			lacks(jargon...).lacks("Next is")
		get(f, p.health, "/").says("no quorum: Redis is unavailable; this replica").lacks(jargon...)
		get(f, p.metrics, "/").lacks("majority")
		f.freeze(0)
		f.until("00:06:10")
		get(f, p.page, "/?job=sync").says("ran the tick. Redis was unavailable").lacks(jargon...)
	})
}

func TestCountsBeyondTheHistoryAreLowerBounds(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		a.add("sync", minutely, untilCanceled)
		a.add("overlaps", minutely, untilCanceled, allow)
		a.Start()
		f.until("00:05:30")
		get(f, a.controls(), "/").says(". 4 ticks skipped", "has 5 unfinished",
			"cancel its run. If the run goes on, restart web-1.")
		get(f, a.controls(), "/?job=sync&do=cancel").says("restart its replica")
		f.until("02:00:30")
		get(f, a.controls(), "/").says("on web-1. At least ", "overlaps has at least ")
	})
}

func TestInterruptedRunsAreNamedBeforeARerun(t *testing.T) {
	inBubble(t, func(f *fixture) {
		p, a := f.program("web-1"), f.replica("web-2")
		p.add("export", minutely, untilCanceled)
		a.add("import", minutely, untilCanceled)
		a.add("sync", minutely, takes(0, errTimeout))
		p.Start()
		a.Start()
		f.until("00:01:10")
		must(f, p.Shutdown())
		a.stop()
		f.until("00:01:30")
		page := f.replica("web-3").controls()
		const ticks = "/?ticks=failed&from=00:00&to=00:01"
		get(f, page, "/").says("export was interrupted", "import was interrupted", "sync failed")
		get(f, page, ticks).says("Failed (interrupted)")
		get(f, page, ticks+"&do=rerun").
			says("Rerun 3 ticks?", "2 interrupted runs. export at 00:01, import at 00:01. First check")
		get(f, page, "/?job=export&do=rerun&at=2000-01-01T00:01:00Z").says("may be partly done")
		get(f, page, "/?job=sync&do=rerun&at=2000-01-01T00:01:00Z").says("some or all of its work")
		get(f, page, ticks+"&do=rerun").says("some or all of its work")
	})
}

func TestAFailedJobIsRerunUnlessItWasDeleted(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		a.add("sync", "1 0 * * *", takes(0, errTimeout))
		a.Start()
		f.until("00:01:10")
		get(f, a.controls(), "/?job=sync").says("Rerun the tick of 00:01 Run now").lacks("Forget")
		get(f, status.Page(a.Scheduler), "/").says("how much of the work is done", "quorumlock rerun")
		must(f, a.Remove("sync"))
		f.until("00:01:30")
		get(f, a.controls(), "/").says("If it was deleted or renamed, use Forget", "Otherwise, fix")
		get(f, a.controls(), "/?job=sync").lacks("Rerun the tick of")
	})
}

func TestAPausedJobOffersResumeFirst(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		a.add("sync", "1 0 * * *", takes(0, errTimeout))
		a.Start()
		f.until("00:01:10")
		must(f, schedule.Pause(f.Context(), a.client, "sync", "disk full"))
		f.until("00:01:30")
		get(f, a.controls(), "/?job=sync").says("Resume Rerun the tick of 00:01")
	})
}

func TestTheLegendHasOnlyTheStatusesOfTheBars(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		a.add("sync", minutely, failsBetween(2, 3))
		a.add("mail", minutely, takes(0, nil))
		a.Start()
		f.until("00:05:10")
		entries := regexp.MustCompile(`</i>([a-z, ]+)</span>`)
		for target, want := range map[string]string{"/": "failed succeeded ", "/?q=mail": "succeeded ",
			"/?q=sync&view=day": "failed "} {
			got := ""
			for _, m := range entries.FindAllStringSubmatch(get(f, a.controls(), target).Body.String(), -1) {
				got += m[1] + " "
			}
			if got != want {
				f.Errorf("%s: got the legend %q, want %q", target, got, want)
			}
		}
	})
}
