package main

import (
	"net/http"
	"strings"
	"testing"
)

func TestACustomerPausesAReportAndRunsItNow(t *testing.T) {
	t.Parallel()
	s := newScene(t)
	await := func(method, path string, status int, text string) {
		s.await(method+" "+path+" to answer "+text, func() bool {
			got, body := s.request(0, method, "/customers/acme/reports/sales"+path, "")
			return got == status && strings.Contains(body, text)
		})
	}
	s.awaitUsage() // Redis votes
	await("POST", "/runs", http.StatusBadRequest, "does not exist")
	s.send("PUT", "report:acme:sales", "crontab=0 0 29 2 *&zone=UTC")
	await("GET", "/runs/last", http.StatusOK, "null")

	await("PUT", "/pause", http.StatusOK, "paused")
	await("POST", "/runs", http.StatusBadRequest, "is paused")
	if jobs, err := (&service{db: s.db}).jobs(s.Context()); err != nil || len(jobs) > 0 {
		t.Errorf("got %d jobs and the error %v during the pause, want neither", len(jobs), err)
	}

	await("DELETE", "/pause", http.StatusOK, "resumed")
	await("POST", "/runs", http.StatusOK, `"at"`)
	await("GET", "/runs/last", http.StatusOK, `"status":"done"`)
	if got := s.count("inbox"); got != 1 {
		t.Errorf("got %d messages, want 1", got)
	}
}
