package status

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/quorumlock/quorumlock/internal/safetext"
)

// pageSize is how many jobs a page lists. It keeps the page below 300 KB if each row has maxBars
// bars that name a replica with a long host name.
const pageSize = 40

// maxKeptQuery is the longest search that the links to jobs carry along, in bytes. Each row would
// repeat a longer one.
const maxKeptQuery = 100

// A listState is what the visitor has selected in the list of jobs. The pages of jobs and actions
// keep it in their addresses, so that "All jobs" leads back to the same place.
//
// A job's name is in the query too, because routers rewrite paths such as "..".
type listState struct {
	day    bool   // the 24-hour view
	query  string // the search
	number int    // of the page, from 1
}

// parseListState reads the parameters view, q and page. An invalid page number selects the first.
func parseListState(query url.Values) listState {
	page, _ := strconv.Atoi(query.Get("page")) // the largest int if the number is too large
	return listState{day: strings.EqualFold(query.Get("view"), "day"),
		query: safetext.Prefix(query.Get("q"), maxText), number: max(page, 1)}
}

// listURL returns the address of the list in this state.
func (l listState) listURL() string {
	if l.day {
		return "?view=day" + l.selection()
	}
	return "?view=ticks" + l.selection()
}

// selection returns the parameters for the search and the page, unless they have their defaults.
func (l listState) selection() (parameters string) {
	if l.query != "" {
		parameters = "&q=" + queryEscape(l.query)
	}
	if l.number > 1 {
		parameters += "&page=" + strconv.Itoa(l.number)
	}
	return parameters
}

// jobURL returns the address of a job's page.
func (l listState) jobURL(name string) string {
	address := "?job=" + queryEscape(name)
	if l.day {
		address += "&view=day"
	}
	if len(l.query) <= maxKeptQuery {
		address += l.selection()
	}
	return address
}

// A pager is the template data for the links between pages. An empty address means no link.
type pager struct {
	Position                    string
	First, Previous, Next, Last string
}

// pageCount returns how many pages the given number of rows takes. An empty list has one page.
func pageCount(rows int) int { return max((rows+pageSize-1)/pageSize, 1) }

// pager returns the links for a list with the given number of rows, or nil if it has one page.
func (l listState) pager(rows int) *pager {
	pages := pageCount(rows)
	if pages == 1 {
		return nil
	}
	to := func(page int) string { return listState{l.day, l.query, page}.listURL() }
	p := &pager{Position: fmt.Sprintf("Jobs %d to %d of %d", (l.number-1)*pageSize+1,
		min(l.number*pageSize, rows), rows)}
	if l.number > 1 {
		p.First = to(1)
		p.Previous = to(l.number - 1)
	}
	if l.number < pages {
		p.Next = to(l.number + 1)
		p.Last = to(pages)
	}
	return p
}
