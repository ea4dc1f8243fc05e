package model

import (
	"github.com/quorumlock/quorumlock/integration/model/request"
	"github.com/quorumlock/quorumlock/integration/model/search"
)

// The violations for a request.
const (
	requestRunsTwice     = "one request causes two runs"
	repeatsUnseenRun     = "a rerun repeats a run that its caller never saw"
	runsUnrequested      = "the tick runs again without a request"
	runsThoughNotStarted = "a request runs although it was not started"
	falselyBegun         = "begun without a request's commit on a majority"
	showsOlderResult     = "a reader shows a result older than the rerun"
)

func requestRow(name, label string, c request.Config, w Want) Row {
	return Row{
		Name: "request/" + name, Label: label, Want: w,
		rules: c.Rules, sound: request.Sound(),
		check: func(limit int) search.Report { return request.Check(c, limit) },
	}
}

func requestWithout(c request.Config, change func(*request.Rules)) request.Config {
	change(&c.Rules)
	return c
}

// requestRows returns the rows for Trigger and Rerun.
func requestRows() []Row {
	trigger := request.Config{Rules: request.Sound(), Trigger: true, Requests: 1, Claims: 3,
		Deadline: true, Behind: true, Restarts: 2}
	manual := request.Config{Rules: request.Sound(), Trigger: true, Requests: 2, Claims: 3,
		Late: true, Deadline: true, Restarts: 1}
	one := request.Config{Rules: request.Sound(), Failed: true, Requests: 1, Claims: 3,
		Deadline: true, Behind: true, Restarts: 1}
	two := request.Config{Rules: request.Sound(), Failed: true, Requests: 2, Claims: 4,
		Deadline: true}
	restarts, deadline := two, two
	restarts.Restarts, restarts.Deadline = 2, false
	deadline.Restarts, deadline.Claims = 1, 3
	behind := deadline
	behind.Behind, behind.Deadline = true, false
	late := request.Config{Rules: request.Sound(), Requests: 1, Claims: 3, Late: true,
		Deadline: true}
	lateTwo := request.Config{Rules: request.Sound(), Requests: 2, Claims: 4, Late: true}
	retry := request.Config{Rules: request.Sound(), Requests: 1, Claims: 4, Late: true, Retry: true}
	retryRestart := retry
	retryRestart.Restarts = 1

	return []Row{
		requestRow("trigger", "", trigger, holds(58_160)),
		requestRow("trigger/ignores newer records", "Q1",
			requestWithout(trigger, func(r *request.Rules) { r.KeepNewerRecords = false }),
			breaks(requestRunsTwice, 12_998)),
		requestRow("trigger/restarted nodes count as read", "Q2",
			requestWithout(trigger, func(r *request.Rules) { r.DistrustNewDataset = false }),
			breaks(requestRunsTwice, 35_427)),
		requestRow("trigger/commit before the time of the request", "Q3",
			requestWithout(trigger, func(r *request.Rules) { r.NotBeforeRequest = false }),
			breaks(runsThoughNotStarted, 39_854)),
		requestRow("trigger/commit after the deadline", "Q4",
			requestWithout(trigger, func(r *request.Rules) { r.NotAfterDeadline = false }),
			breaks(runsThoughNotStarted, 6_175)),
		requestRow("trigger/begun on one node", "Q7",
			requestWithout(trigger, func(r *request.Rules) { r.BegunOnMajority = false }),
			breaks(falselyBegun, 22)),
		requestRow("trigger/answers before the deadline", "Q9",
			requestWithout(trigger, func(r *request.Rules) { r.AnswerAfterDeadline = false }),
			breaks(runsThoughNotStarted, 919)),
		requestRow("trigger/the answer counts restarted nodes", "Q10",
			requestWithout(trigger, func(r *request.Rules) { r.AnswerDistrustsNewDataset = false }),
			breaks(runsThoughNotStarted, 18_427)),

		requestRow("rerun of a manual run", "", manual, holds(1_288_628)),

		requestRow("rerun", "", one, holds(30_430)),
		requestRow("rerun/first run after a minority commit", "Q12",
			requestWithout(one, func(r *request.Rules) { r.NoFirstRunAfterRerun = false }),
			breaks(runsUnrequested, 8_978)),
		requestRow("rerun/readers show the older result", "Q14",
			requestWithout(one, func(r *request.Rules) { r.HideOlder = false }),
			breaks(showsOlderResult, 448)),
		requestRow("rerun/readers take silent nodes for empty", "Q15",
			requestWithout(one, func(r *request.Rules) { r.CountSilent = false }),
			breaks(showsOlderResult, 448)),
		requestRow("rerun/readers trust restarted nodes", "Q16",
			requestWithout(one, func(r *request.Rules) { r.CountRestarted = false }),
			breaks(showsOlderResult, 3_815)),

		requestRow("two reruns", "", two, holds(96_499)),
		requestRow("two reruns/serves a superseded request", "Q5",
			requestWithout(two, func(r *request.Rules) { r.StopIfSuperseded = false }),
			breaks(showsOlderResult, 60_559)),
		requestRow("two reruns/a superseded request is not started", "Q11",
			requestWithout(two, func(r *request.Rules) { r.AnswerSeesSuperseded = false }),
			breaks(runsThoughNotStarted, 85_131)),
		requestRow("two reruns/readers ignore the replaced token", "Q17",
			requestWithout(two, func(r *request.Rules) { r.HideBeforeReplaced = false }),
			breaks(showsOlderResult, 23_711)),

		requestRow("two reruns, restarts", "", restarts, holds(330_101)),
		requestRow("two reruns, restarts/overwrites a possible run", "Q6",
			requestWithout(restarts, func(r *request.Rules) { r.KeepPossibleRun = false }),
			breaks(requestRunsTwice, 293_953)),

		requestRow("two reruns, restart, deadline", "", deadline, holds(198_963)),
		// A known limit: each of two concurrent Reruns can cause a run. A node takes the first
		// rerun's commit and loses its data before its clock reaches the time of the second
		// request. The second rerun's claim then misses the only other node with that commit.
		requestRow("two reruns, restart, clock behind", "", behind,
			breaks(repeatsUnseenRun, 55_379)),

		requestRow("late claims", "", late, holds(187_467)),
		requestRow("late claims/any newer record means begun", "Q8",
			requestWithout(late, func(r *request.Rules) { r.BegunByRequest = false }),
			breaks(falselyBegun, 295)),

		requestRow("late claims, two reruns", "", lateTwo, holds(1_066_930)),

		requestRow("retry", "", retry, holds(437_627)),
		requestRow("retry/retry after a rerun", "Q13",
			requestWithout(retry, func(r *request.Rules) { r.NoRetryAfterRerun = false }),
			breaks(runsUnrequested, 67_175)),
		requestRow("retry/readers show a retry inside lost", "Q18",
			requestWithout(retry, func(r *request.Rules) { r.HideRetryInLost = false }),
			breaks(showsOlderResult, 107_539)),

		requestRow("retry, restart", "", retryRestart, holds(2_041_226)),
	}
}
