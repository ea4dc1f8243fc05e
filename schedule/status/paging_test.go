package status_test

import (
	"errors"
	"fmt"
	"html"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"testing"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
)

var rowName = regexp.MustCompile(`<th scope="row"><a href="[^"]*">([^<]*)</a>`)

// rows returns the names of the jobs in the table.
func (a result) rows() (names []string) {
	for _, match := range rowName.FindAllStringSubmatch(a.Body.String(), -1) {
		names = append(names, match[1])
	}
	return names
}

// link returns the target of the first link with the given text, or "".
func (a result) link(text string) string {
	match := regexp.MustCompile(`href="([^"]*)">` + text + `</a>`).FindStringSubmatch(a.Body.String())
	if match == nil {
		return ""
	}
	return "/" + html.UnescapeString(match[1])
}

// tenants starts a replica with healthy jobs from tenant-00 on, and the failed job "unlucky".
func (f *fixture) tenants(count int) *replica {
	a := f.replica("web-1")
	for i := range count {
		a.add(fmt.Sprintf("tenant-%02d", i), nightly, takes(0, nil))
	}
	a.add("unlucky", minutely, takes(0, errors.New("broken")))
	a.Start()
	f.until("00:01:01")
	return a
}

func TestManyJobsAreListedInPagesWithThoseThatNeedAttentionFirst(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.tenants(84)
		must(f, schedule.Pause(f.Context(), a.client, "tenant-83", ""))
		page := status.Page(a.Scheduler)
		if calls := f.callsOf(func() { get(f, status.Metrics(a.Scheduler), "/") }); calls > 10 {
			f.Errorf("a scrape of 85 jobs made %d calls, want at most 10", calls)
		}
		want := []string{"unlucky", "tenant-83"}
		for i := range 83 {
			want = append(want, fmt.Sprintf("tenant-%02d", i))
		}
		var got []string
		for target := "/?view=day"; target != "" && len(got) <= len(want); {
			shown := get(f, page, target).says("1 of 85 jobs needs attention", "worst tick")
			got, target = append(got, shown.rows()...), shown.link("Next")
		}
		if !slices.Equal(got, want) {
			f.Errorf("got %v, want %v", got, want)
		}
		for number, first := range map[string]int{"2": 41, "4": 81, "99999999999999999999": 81, "": 1,
			"0": 1, "-1": 1, "2.5": 1, `"><blink>`: 1} {
			get(f, page, "/?page="+url.QueryEscape(number)).is(200).lacks("<blink").
				says(fmt.Sprintf("Jobs %d to %d of 85", first, min(first+39, 85)))
		}
		get(f, page, "/?q=TENANT-82&page=3").says("tenant-82 every day").lacks("pager")
		get(f, page, "/?q=%FF%00%22%3E%3Cblink%3E&page=2").is(200).lacks("<blink", "\x00", "\xff").
			says("No job has that name or tag")
	})
}

func TestJobsOnASinglePageKeepTheirOrder(t *testing.T) {
	inBubble(t, func(f *fixture) {
		rows := get(f, status.Page(f.tenants(39).Scheduler), "/").lacks("pager").rows()
		if len(rows) != 40 || !slices.IsSorted(rows) {
			f.Errorf("got %v, want 40 jobs by name", rows)
		}
	})
}

func TestTheSearchAndThePageSurviveAnAction(t *testing.T) {
	inBubble(t, func(f *fixture) {
		page := status.Page(f.tenants(42).Scheduler,
			status.WithControls(func(*http.Request, string, string) bool { return true }))
		const list = "/?view=day&q=ten%20ant&page=2"
		job := get(f, page, list).says("Jobs 41 to 42 of 42").link("tenant-41")
		dialog := get(f, page, get(f, page, job).link("Pause")).
			has(`action="` + html.EscapeString(job[1:]) + `"`)
		done := send(f, page, http.MethodPost, dialog.link("Go back"), "do=pause").is(303)
		got := get(f, page, "/"+done.Header().Get("Location")).says("The pause is recorded").
			link("All jobs")
		if got != list {
			f.Errorf("got %q, want %q", got, list)
		}
	})
}
