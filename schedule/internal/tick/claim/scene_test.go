package claim_test

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/internal/testing/scenes"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/jobstore"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
)

// TestScenes plays the files in testdata, whose README describes their lines.
func TestScenes(t *testing.T) {
	t.Parallel()
	scenes.Check(t, "testdata/*.txt", func(t *testing.T, script *scenes.Script) {
		synctest.Test(t, func(t *testing.T) {
			s := &scene{T: t, out: script}
			for words := range script.Inputs() {
				s.input(words)
				time.Sleep(settleTime)
			}
		})
	})
}

// settleTime is enough for the messages in flight to arrive.
const settleTime = 20 * time.Millisecond

// A scene has real claims, scans and scripts. Only the timers and the retries are the script's.
type scene struct {
	*testing.T
	out      *scenes.Script
	nodes    *redlocktest.Quorum
	replicas map[string]*replica
	operator *replica // never cut off
	pausedAt time.Time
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
		s.begin(len(words[1]))
	case actor == "pause" || actor == "resume":
		s.setPause(words)
	case s.replicas[actor] != nil:
		s.replicas[actor].input(words[1], words[2:])
	default:
		s.fail(s.nodes.Node(int(actor[0]-'A')), words[1:])
	}
}

// begin starts the nodes and the replicas. Each node answers a little later than the one before, so
// that the order of the replies is fixed.
func (s *scene) begin(nodes int) {
	s.sleepUntil("02:58:00")
	s.nodes = redlocktest.Start(s.T, nodes)
	for i, node := range s.nodes.Nodes() {
		node.Delay(time.Duration(i+1) * time.Millisecond)
	}
	s.sleepUntil("02:59:30")
	s.operator = s.newReplica("operator")
	s.replicas = map[string]*replica{}
	for _, name := range []string{"x", "y", "z"} {
		s.replicas[name] = s.newReplica(name)
	}
	s.sleepUntil("03:00:00")
}

// fail stops or restarts a node. The operator's request starts the quarantine at once.
func (s *scene) fail(node *redlocktest.Node, how []string) {
	node.Stop()
	time.Sleep(settleTime)
	switch strings.Join(how, " ") {
	case "stops":
		return
	case "restarts":
		node.Start()
	case "restarts empty":
		node.StartEmpty()
	default:
		s.Fatalf("unknown input %q", how)
	}
	s.operator.client.Nodes(s.Context())
	s.printRecords()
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
	for i := range s.nodes.Nodes() {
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
	kinds := map[string]string{jobscript.StateOnce: "record", jobscript.StateSkip: "skip",
		jobscript.StatePause: "pause", jobscript.StateMiss: "miss"}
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
		case failed:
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
