package status_test

import (
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
)

func TestLongTextsDoNotFillThePage(t *testing.T) {
	inBubble(t, func(r *rig) {
		long := strings.Repeat("é", 1<<19)
		a := r.replica("web-1")
		a.add("long", minutely, takes(0, errors.New(long)), schedule.WithTags(long, "billing"))
		a.add("many", minutely, takes(0, nil), schedule.WithTags(strings.Split(long[:1<<17], "")...))
		a.Start()
		page := status.Page(a.Scheduler, status.WithTitle(long), status.WithActions(anybody))
		r.until("00:01:10")
		send(r, page, "POST", "/?job=long", "do=run").is(303)
		time.Sleep(2 * time.Second)
		for _, target := range []string{"/", "/?job=long", "/?job=many", "/?q=" + long} {
			if size := get(r, page, target).is(200).lacks(`\xc3`).Body.Len(); size > 20<<10 {
				r.Errorf("%.20s: got %d bytes, want 20 KiB at most", target, size)
			}
		}
		get(r, page, "/?q=billing").says("long every minute", "... (1048585 bytes)")
	})
}

func TestNoTwoJobsShareASeries(t *testing.T) {
	inBubble(t, func(r *rig) {
		a := r.replica("web-1")
		for _, name := range []string{"\xff", "\x1b", "report"} {
			for range 3 {
				a.add(name, nightly, takes(0, nil))
				name = strconv.Quote(name)
			}
		}
		a.Start()
		got := get(r, status.Metrics(a.Scheduler), "/").
			has(sample("failures", "report", 0), sample("failures", `"report"`, 0))
		seen := make(map[string]bool)
		for line := range strings.Lines(got.Body.String()) {
			if seen[line] {
				r.Errorf("got %q twice", line)
			}
			seen[line] = true
		}
	})
}
