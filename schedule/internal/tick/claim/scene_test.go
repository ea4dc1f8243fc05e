package claim_test

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/internal/testing/scenes"
	"github.com/quorumlock/quorumlock/internal/testing/scenes/search"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/jobstore"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
)

// TestScenes plays the files in testdata, whose README describes their lines. Scenes are not
// played in parallel; see search.NewStage.
func TestScenes(t *testing.T) {
	scenes.Check(t, "testdata/*.txt", playScene)
}

func playScene(t *testing.T, script *scenes.Script) {
	synctest.Test(t, func(t *testing.T) {
		s := &scene{T: t, out: script}
		for words := range script.Inputs() {
			s.input(search.Wait(words))
			time.Sleep(settleTime)
		}
		s.End()
	})
}

// settleTime is enough for the messages in flight to arrive.
const settleTime = 20 * time.Millisecond

// A scene has real claims, scans and scripts. Only the timers and the retries are the script's.
type scene struct {
	*testing.T
	*search.Stage
	out        *scenes.Script
	options    []string // the words of the first line
	replicas   map[string]*replica
	operator   *replica // also reads the records for the output
	pausedAt   time.Time
	rerun      atomic.Pointer[jobscript.Control] // the last request
	firstRerun atomic.Pointer[jobscript.Control]
	starts     starts
}

// at returns a time on the first day of a bubble.
func at(clock string) (time.Time, error) { return time.Parse(time.DateTime, "2000-01-01 "+clock) }

func (s *scene) sleepUntil(clock string) { time.Sleep(time.Until(must(at(clock)))) }

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func (s *scene) print(format string, args ...any) {
	s.out.Printf("%s %s", time.Now().UTC().Format(time.TimeOnly), fmt.Sprintf(format, args...))
}

func (s *scene) input(words []string) {
	if _, err := at(words[0]); err == nil {
		s.sleepUntil(words[0])
		words = words[1:]
	}
	switch actor := words[0]; {
	case actor == "nodes":
		s.begin(words)
	case actor == "pause" || actor == "resume":
		s.setPause(words)
	case actor == "rerun":
		s.requestRerun()
	case !s.Fault(words):
		s.Host(actor).Step(words[1:], s.replicas[actor].input)
	case words[1] == "restarts": // the operator's request starts the quarantine at once
		time.Sleep(settleTime)
		s.operator.client.Nodes(s.Context())
		s.printRecords()
	}
}

// begin starts the nodes and the replicas.
func (s *scene) begin(words []string) {
	s.Stage, s.options = search.NewStage(s.T, words[1]), words
	s.sleepUntil("02:59:30")
	s.operator = s.newReplica("operator")
	s.replicas = map[string]*replica{}
	for _, name := range []string{"x", "y", "z"} {
		s.replicas[name] = s.newReplica(name)
	}
	s.sleepUntil("03:00:00")
}

// requestRerun asks for a rerun of the tick that was due last, whatever its history shows.
func (s *scene) requestRerun() {
	now := time.Now()
	tick := now.Truncate(time.Minute)
	history, _, _ := s.operator.claimer.Access.Store.ReadTicks(s.Context(), job, 1, tick.UnixMilli())
	last, _ := history.TickAt(tick)
	request := &jobscript.Control{Kind: jobscript.ControlRerun, Job: job, At: tick.UnixMilli(),
		Version: now.UnixMicro(), Expires: now.Add(time.Minute).UnixMilli(),
		Attempt: last.Attempt + 1, Replaces: last.Token}
	s.firstRerun.CompareAndSwap(nil, request)
	s.rerun.Store(request)
}

func (s *scene) setPause(words []string) {
	now := time.Now()
	pause := jobscript.Control{Kind: jobscript.ControlPause, Job: job, Version: now.UnixMicro()}
	if words[0] == "pause" {
		s.pausedAt = must(at(words[2]))
	} else {
		pause.Until = now.UnixMilli()
		pause.Expires = now.Add(time.Hour).UnixMilli()
	}
	pause.Since = s.pausedAt.UnixMilli()
	must(s.operator.claimer.Access.Store.WriteControls(s.Context(), pause))
}

// printRecords prints what each node stores for the tick that was due last.
func (s *scene) printRecords() {
	time.Sleep(settleTime)
	tick := time.Now().Truncate(time.Minute)
	var all []string
	for i := range s.Nodes {
		peeks, err := s.operator.claimer.Access.Store.Peek(s.Context(), i,
			[]jobstore.TickID{{Job: job, At: tick.UnixMilli()}}, false)
		text := "down"
		if err == nil {
			text = describeRecord(peeks[0].Record.Owner, peeks[0].Record.State)
			if result := peeks[0].Result; result.Owner != "" { // the peek then omits the record
				text = "result " + result.Outcome
			}
		}
		all = append(all, fmt.Sprintf("%c %s", 'A'+i, text))
	}
	s.print("stored: %s", strings.Join(all, "; "))
}

func describeRecord(owner, state string) string {
	if owner == "" {
		return "no record"
	}
	kinds := map[string]string{jobscript.StateOnce: "record", jobscript.StateRun: "record",
		jobscript.StateSkip: "skip", jobscript.StatePause: "pause", jobscript.StateMiss: "miss"}
	return kinds[state] + " of " + vote.Identity(owner)
}

// describeReads returns what a claim has learned from each node.
func describeReads(try claim.SplitTry) string {
	var all []string
	for i, r := range try.Reads {
		failed := slices.ContainsFunc(try.Errs, func(e jobstore.NodeErr) bool { return e.Node == i })
		text := "not awaited"
		switch {
		case r.Granted:
			text = "grants, " + describeRecord(r.Owner, r.State)
		case r.Answered:
			text = "refuses, " + describeRecord(r.Owner, r.State)
		case failed, try.Verdict == vote.NoQuorum: // nodes can time out together
			text = "no vote"
		}
		if r.Answered && !r.Knows {
			text += ", restarted"
		}
		all = append(all, fmt.Sprintf("%c %s", 'A'+i, text))
	}
	return strings.Join(all, "; ")
}

var steps = map[ledger.Step]string{ledger.StepCommit: "FREE", ledger.StepTaken: "TAKEN",
	ledger.StepTooLate: "TOO LATE", ledger.StepSlow: "SLOW", ledger.StepUnproven: "UNPROVEN",
	ledger.StepEarly: "EARLY", ledger.StepHeld: "HELD", ledger.StepNoLock: "NO LOCK"}

// describeFailure returns why a commit has not led to a run.
func describeFailure(err error) string {
	failure, _ := errors.AsType[*claim.Error](err)
	return cmp.Or(failure.Detail, "the job is paused") // the only failure without a detail
}
