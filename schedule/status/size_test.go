package status

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/internal/operator/inspect"
	"github.com/quorumlock/quorumlock/schedule/internal/operator/timeline"
)

// All jobs need attention and have a full row of bars. The replica has the longest host name.
func TestThePageOfTenThousandFailingJobsIsSmall(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 12, 26, 12, 0, 0, 0, time.UTC)
	var stored ledger.JobHistory
	for i := range time.Duration(maxBars) {
		at := now.Add(-(i + 1) * dayStep)
		stored.Ticks = append(stored.Ticks, ledger.TickStatus{At: at, Began: at, Took: 1234567890,
			Status: ledger.StatusFailed, Replica: strings.Repeat("h", 63) + ":12345", Attempt: 1,
			Err: strings.Repeat("e", 200)})
	}
	var h timeline.History
	h.Update(stored, true)
	v := view{page: &page{replica: &replica{Scheduler: &inspect.Scheduler{}}},
		snapshot:  &snapshot{now: now, nodes: nodes{{}}},
		listState: listState{query: "invoices", number: 100}}
	for i := range 10_000 {
		v.jobs = append(v.jobs, &job{local: true, History: h, JobInfo: schedule.JobInfo{Next: now,
			Name: fmt.Sprintf("invoices-%055d", i), Schedule: "every 30 minutes"}})
	}
	w := httptest.NewRecorder()
	render(w, httptest.NewRequest(http.MethodGet, "/", nil), http.StatusOK, "index.html", v.index())
	t.Logf("the page has %d bytes", w.Body.Len())
	if w.Body.Len() > 300_000 || !strings.Contains(w.Body.String(), "And 9994 more, including") {
		t.Errorf("got %d bytes, want at most 300 KB and all problems counted: %.3000s", w.Body.Len(),
			w.Body)
	}
}
