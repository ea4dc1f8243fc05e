package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"regexp"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
)

func (s *service) routes() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("PUT /customers/{customer}/reports/{name}", api(s.putReport))
	mux.Handle("PUT /customers/{customer}/reminders/{name}", api(s.putReminder))
	mux.Handle("DELETE /customers/{customer}/reports/{name}", api(s.deleteReport))
	mux.Handle("DELETE /customers/{customer}/reminders/{name}", api(s.deleteReminder))
	mux.Handle("PUT /customers/{customer}/reports/{name}/pause", api(s.pauseReport))
	mux.Handle("DELETE /customers/{customer}/reports/{name}/pause", api(s.resumeReport))
	mux.Handle("POST /customers/{customer}/reports/{name}/runs", api(s.runNow))
	mux.Handle("GET /customers/{customer}/reports/{name}/runs/last", api(s.lastRun))
	mux.Handle("GET /customers/{customer}/inbox", api(s.inbox))

	// These are for operators only: they show the jobs of all customers.
	mux.Handle("/jobs/", http.StripPrefix("/jobs", status.Page(s.scheduler)))
	mux.Handle("GET /metrics", status.Metrics(s.scheduler))
	mux.Handle("GET /healthz", status.Health(s.scheduler))
	return http.MaxBytesHandler(mux, 4<<10)
}

// A preview shows the customer how the service has understood a schedule.
type preview struct {
	Schedule string      `json:"schedule"`
	Next     []time.Time `json:"next"`
	Warnings []string    `json:"warnings,omitempty"`
}

// check returns the preview of a job with its next n times, or what the customer must correct.
func (s *service) check(j schedule.Job, n int) (preview, error) {
	checked, err := s.scheduler.Check(j, n)
	if input, ok := errors.AsType[*schedule.InputError](err); ok {
		return preview{}, invalid(input.Reason)
	}
	for i := 1; i < len(checked.Next); i++ {
		if checked.Next[i].Sub(checked.Next[i-1]) < time.Minute { // as with "@every 1s"
			return preview{}, invalid("crontab: reports must be at least a minute apart")
		}
	}
	return preview{checked.Description, checked.Next, checked.Warnings}, err
}

func (s *service) putReport(req *http.Request) (any, error) {
	r := report{job: jobName("report", req), customer: req.PathValue("customer"),
		title: req.FormValue("title"), crontab: req.FormValue("crontab"), zone: req.FormValue("zone")}
	if zone, err := time.LoadLocation(r.zone); err != nil || zone == time.Local {
		return nil, invalid(fmt.Sprintf("unknown zone %q: use a name such as Europe/Berlin", r.zone))
	}
	p, err := s.check(s.reportJob(r), 3)
	if err != nil {
		return nil, err
	}
	return p, s.change(req, `
		INSERT INTO reports AS r (job, customer, title, crontab, zone) VALUES ($1, $2, $3, $4, $5)
		ON CONFLICT (job) DO UPDATE SET title = $3, crontab = $4, zone = $5,
			since = CASE WHEN (r.crontab, r.zone) = ($4, $5) THEN r.since ELSE now() END`,
		r.job, r.customer, r.title, r.crontab, r.zone)
}

func (s *service) putReminder(req *http.Request) (any, error) {
	due, err := time.Parse(time.RFC3339, req.FormValue("due"))
	if err != nil {
		return nil, invalid("due: use a time such as 2040-01-31T09:00:00Z")
	}
	r := reminder{job: jobName("reminder", req), customer: req.PathValue("customer"),
		title: req.FormValue("title"), due: due}
	p, err := s.check(reminderJob(r), 1)
	if err != nil {
		return nil, err
	}
	if len(p.Next) == 0 {
		return nil, invalid("due: use a time in the future")
	}
	return p, s.change(req, `
		INSERT INTO reminders (job, customer, title, due) VALUES ($1, $2, $3, $4)
		ON CONFLICT (job) DO UPDATE SET title = $3, due = $4`, r.job, r.customer, r.title, r.due)
}

func (s *service) deleteReport(req *http.Request) (any, error) {
	return "deleted", s.change(req, `DELETE FROM reports WHERE job = $1`, jobName("report", req))
}

func (s *service) deleteReminder(req *http.Request) (any, error) {
	return "deleted", s.change(req, `DELETE FROM reminders WHERE job = $1`, jobName("reminder", req))
}

// change commits a statement, and then asks all replicas to load the jobs.
func (s *service) change(req *http.Request, statement string, args ...any) error {
	ctx := req.Context()
	if _, err := s.db.ExecContext(ctx, statement, args...); err != nil {
		return err
	}
	if err := schedule.Refresh(ctx, s.client); err != nil {
		slog.Warn("reports: the change takes effect at the next load", "error", err)
	}
	return nil
}

func (s *service) inbox(req *http.Request) (any, error) {
	var messages []byte
	err := s.db.QueryRowContext(req.Context(), `SELECT coalesce(json_agg(m), '[]') FROM
		(SELECT tick, title FROM inbox WHERE customer = $1 ORDER BY tick DESC LIMIT 100) m`,
		req.PathValue("customer")).Scan(&messages)
	return json.RawMessage(messages), err
}

func jobName(kind string, req *http.Request) string {
	return fmt.Sprintf("%s:%s:%s", kind, req.PathValue("customer"), req.PathValue("name"))
}

// invalid is an error that the customer can correct.
type invalid string

func (e invalid) Error() string { return string(e) }

// An api handles a customer's request. Its result is sent as JSON.
type api func(*http.Request) (any, error)

func (handle api) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	var result any
	err := checkRequest(req)
	if err == nil {
		result, err = handle(req)
	}
	if text, ok := errors.AsType[invalid](err); ok {
		http.Error(w, string(text), http.StatusBadRequest)
	} else if err != nil {
		slog.Error("reports: request failed", "error", err)
		http.Error(w, "try again later", http.StatusServiceUnavailable)
	} else {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(result) // fails only if the client has gone
	}
}

// validPath allows no colon, so two customers cannot have a job of the same name.
var validPath = regexp.MustCompile(`^(/[a-z0-9-]{1,40})+$`)

func checkRequest(req *http.Request) error {
	if !validPath.MatchString(req.URL.EscapedPath()) {
		return invalid("customer and name: use 1 to 40 lowercase letters, digits or hyphens")
	}
	if err := req.ParseForm(); err != nil {
		return invalid(err.Error())
	}
	if title := req.FormValue("title"); !utf8.ValidString(title) || strings.Contains(title, "\x00") {
		return invalid("title: use UTF-8 text")
	}
	return nil
}
