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
	inBubble(t, func(f *fixture) {
		long := strings.Repeat("é", 1<<19)
		a := f.replica("web-1")
		a.add("long", minutely, takes(0, errors.New(long)), schedule.WithTags(long[:16_000], "billing"))
		a.add("many", minutely, takes(0, nil), schedule.WithTags(strings.Split(long[:10_000], "")...))
		a.Start()
		page := status.Page(a.Scheduler, status.WithTitle(long), onlyRuns())
		f.until("00:01:10")
		send(f, page, "POST", "/?job=long", "do=run").is(303)
		time.Sleep(2 * time.Second)
		for _, target := range []string{"/", "/?job=long", "/?job=many", "/?q=" + long} {
			if size := get(f, page, target).is(200).lacks(`\xc3`).Body.Len(); size > 20<<10 {
				f.Errorf("%.20s: got %d bytes, want at most 20 KiB", target, size)
			}
		}
		get(f, page, "/?q=billing").says("long every minute", "... (16009 bytes)")
	})
}

func TestNoTwoJobsShareASeries(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		for _, name := range []string{"\xff", "\x1b", "report"} {
			for range 3 {
				a.add(name, nightly, takes(0, nil))
				name = strconv.Quote(name)
			}
		}
		a.Start()
		got := get(f, status.Metrics(a.Scheduler), "/").
			has(sample("failures", "report", 0), sample("failures", `"report"`, 0))
		seen := make(map[string]bool)
		for line := range strings.Lines(got.Body.String()) {
			if seen[line] {
				f.Errorf("got %q twice", line)
			}
			seen[line] = true
		}
	})
}

func TestLabelsHaveNoCharactersThatAlterTheDisplay(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		const ordinary = "a\u00a0b\u200cc"
		hidden := []string{"\u202e", "\u2066", "\u2028", "\u200b"}
		for _, name := range append(hidden, ordinary) {
			a.add("job"+name, nightly, takes(0, nil))
		}
		a.Start()
		get(f, status.Metrics(a.Scheduler), "/").has(`job\\u202e`, ordinary).lacks(hidden...)
	})
}
