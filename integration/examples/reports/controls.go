package main

import (
	"database/sql"
	"errors"
	"net/http"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
)

// A customer's pause is a column, and the source leaves out a paused row. schedule.Pause is for
// operators: it depends on the data of Redis, and at most about 2,500 jobs can have it.
const setPaused = `UPDATE reports SET paused = $2, since = now() WHERE job = $1 AND paused <> $2`

func (s *service) pauseReport(req *http.Request) (any, error) {
	return "paused", s.change(req, setPaused, jobName("report", req), true)
}

func (s *service) resumeReport(req *http.Request) (any, error) {
	return "resumed", s.change(req, setPaused, jobName("report", req), false)
}

// A reportRun is what a customer sees of a run. Its error and its replica are for operators.
type reportRun struct {
	At     time.Time `json:"at"`
	Status string    `json:"status"`
}

// runNow checks the row first, because Trigger waits for 20 s if no replica has the job.
func (s *service) runNow(req *http.Request) (any, error) {
	ctx, job := req.Context(), jobName("report", req)
	err := s.db.QueryRowContext(ctx, `SELECT FROM reports WHERE job = $1 AND NOT paused`, job).Scan()
	if errors.Is(err, sql.ErrNoRows) {
		return nil, invalid("the report is paused, or does not exist")
	} else if err != nil {
		return nil, err
	}
	tick, err := schedule.Trigger(ctx, s.client, job)
	if errors.Is(err, schedule.ErrTickOverlap) {
		return nil, invalid("the report is being sent")
	}
	return reportRun{tick.At, schedule.FateRunning.String()}, err
}

// lastRun returns the newest tick that Redis has recorded, or nil.
func (s *service) lastRun(req *http.Request) (any, error) {
	history, err := schedule.ReadHistory(req.Context(), s.client, jobName("report", req))
	if err != nil || len(history.Ticks) == 0 {
		return nil, err
	}
	last := history.Ticks[0]
	return reportRun{last.Tick.At, last.Fate.String()}, nil
}
