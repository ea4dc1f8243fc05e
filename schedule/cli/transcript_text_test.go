package cli

import (
	"html"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"time"
)

// varies stands in a transcript for a value that depends on random delays.
const varies = "_"

// stableAttr drops the time of a log line, and hides the values that differ between runs.
func stableAttr(_ []string, a slog.Attr) slog.Attr {
	switch {
	case a.Key == slog.TimeKey:
		return slog.Attr{}
	case a.Key == "token", a.Key == "after", a.Key == "votes_at":
		return slog.String(a.Key, varies)
	case a.Value.Kind() == slog.KindTime:
		return slog.Time(a.Key, a.Value.Time().UTC())
	case a.Value.Kind() == slog.KindDuration:
		return slog.Duration(a.Key, a.Value.Duration().Round(time.Second))
	}
	return a
}

var loggedJob = regexp.MustCompile(` (?:job="?|names="?\[)(\w+)|$`)

// groupByJob sorts a log by the first word of each line's job, because the jobs are handled in
// random order. Lines without a job come first.
func groupByJob(log string) string {
	job := func(line string) string { return loggedJob.FindStringSubmatch(line)[1] }
	byJob := func(a, b string) int { return strings.Compare(job(a), job(b)) }
	return strings.Join(slices.SortedStableFunc(strings.Lines(log), byJob), "")
}

// unstable lists the other texts that differ between runs, with their replacements.
var unstable = []struct {
	pattern     *regexp.Regexp
	replacement string
}{
	// The start of a late run, and of a history.
	{regexp.MustCompile(`(Succeeded at|Ticks before) \d\d:\d\d:\d\d`), "$1 " + varies},
	{regexp.MustCompile(`(recorded since|in use since) \S+ \S+`), "$1 " + varies},
	{regexp.MustCompile(`began \S+ \S+ UTC, \w+`), "began " + varies},
	// The column SEEN.
	{regexp.MustCompile(`(?m)2000-01-01 \d\d:\d\d UTC$`), varies},
}

func stableText(text string) string {
	for _, u := range unstable {
		text = u.pattern.ReplaceAllString(text, u.replacement)
	}
	return text
}

var (
	pageHead   = regexp.MustCompile(`(?s)^.*<main>|</main>.*$`)
	pageButton = regexp.MustCompile(`<a class="button[^>]*>([^<]*)</a>`)
	cellBorder = regexp.MustCompile(`</(td|th|dt)>`)
	blockEnd   = regexp.MustCompile(`</(h1|h2|p|li|tr|div|nav)>`)
	tableRow   = regexp.MustCompile(`<tr.*?</tr>`)
	anyTag     = regexp.MustCompile(`<[^>]*>`)
)

// pageText returns the visible text of a page, with a line for each paragraph or row.
func pageText(page string) string {
	page = strings.ReplaceAll(pageHead.ReplaceAllString(page, ""), "\n", " ")
	page = pageButton.ReplaceAllString(page, "[$1]")
	page = strings.ReplaceAll(page, "</small>", "</small></p>")
	page = cellBorder.ReplaceAllString(page, " | ")
	page = tableRow.ReplaceAllStringFunc(page, func(row string) string {
		return blockEnd.ReplaceAllString(row, " ") + "\n"
	})
	page = anyTag.ReplaceAllString(blockEnd.ReplaceAllString(page, "\n"), "")
	var text strings.Builder
	for line := range strings.Lines(html.UnescapeString(page)) {
		if line := strings.Trim(strings.Join(strings.Fields(line), " "), "| "); line != "" {
			text.WriteString(line + "\n")
		}
	}
	return text.String()
}
