package integration

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
)

// A history records when clients in several processes believed that they held a lock. Porcupine, a
// linearizability checker, then searches for an order of these operations that a correct lock would
// allow.
//
// Each hold consists of an acquisition, some checks at which the lock was still held, and an end. A
// client knows only that it acquired the lock at some point during the call. It also knows only
// that the lock ended between its last successful check and its first failed one. Both are
// therefore recorded as intervals. Suppose that a second client's call returns with the lock, and
// the first client then starts a check that still succeeds. No order explains that, so both held
// the lock.
//
// An end's interval begins with the Call of the last successful check, and not with its Return. A
// client can stall between the check and reading the clock, and its lock can expire meanwhile.

// The kinds of entry.
const (
	kindAcquired = "acquire" // a call that returned the lock
	kindHeld     = "held"    // a check or an extend found the lock held
	kindEnded    = "end"     // an unlock, or the first check that found the lock gone
	kindFailed   = "fail"    // a call that returned no lock, which says nothing about the holder
	kindSynced   = "synced"  // no operation: the client has read the nodes' clocks on request
)

// An entry is one operation of a history. Times come from the machine's monotonic clock, which all
// processes share.
type entry struct {
	Client       int
	Kind, Name   string
	Token        uint64
	Contended    bool // for kindFailed: another client held the lock
	Direct       bool // for kindEnded: Unlock sent its own request
	Call, Return int64
	Error        string `json:",omitempty"` // of a failed attempt that was not contended
}

// A lockState is the state of the lock in the model.
type lockState struct {
	holder uint64 // the holder's fencing token; 0 if the lock is free
	max    uint64 // the largest token so far
}

// lockModel is a correct lock: it has one holder at a time, and its fencing tokens grow.
var lockModel = porcupine.Model{
	Init: func() any { return lockState{} },
	Step: func(state, input, _ any) (bool, any) {
		s, e := state.(lockState), input.(entry)
		switch e.Kind {
		case kindAcquired:
			return s.holder == 0 && e.Token > s.max, lockState{holder: e.Token, max: e.Token}
		case kindHeld:
			return s.holder == e.Token, s
		case kindEnded:
			return s.holder == e.Token, lockState{max: s.max}
		}
		return true, s
	},
	Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
		byName := map[string][]porcupine.Operation{}
		for _, op := range history {
			name := op.Input.(entry).Name
			byName[name] = append(byName[name], op)
		}
		var parts [][]porcupine.Operation
		for _, part := range byName {
			parts = append(parts, part)
		}
		return parts
	},
	DescribeOperation: func(input, _ any) string {
		e := input.(entry)
		return fmt.Sprintf("%s %s %d", e.Kind, e.Name, e.Token)
	},
	DescribeState: func(state any) string {
		s := state.(lockState)
		return fmt.Sprintf("held by %d, largest %d", s.holder, s.max)
	},
}

// A fault is one injected fault, shown in the visualization.
type fault struct {
	name       string
	begin, end int64
}

// A history is everything that was recorded.
type history struct {
	entries []entry
	faults  []fault
}

// operations converts the entries that say something about the lock to porcupine's format. The hold
// of a killed client has no end entry, so it may have ended at any time after its last check.
func (h *history) operations() (operations []porcupine.Operation) {
	type hold struct {
		name  string
		token uint64
	}
	last := map[hold]entry{} // the latest entry of each hold; empty once the hold has ended
	var end int64
	for _, e := range h.entries {
		end = max(end, e.Return)
		if e.Kind == kindFailed {
			continue
		}
		operations = append(operations,
			porcupine.Operation{ClientId: e.Client, Input: e, Call: e.Call, Return: e.Return})
		if k := (hold{name: e.Name, token: e.Token}); e.Kind == kindEnded {
			last[k] = entry{}
		} else if known, ok := last[k]; !ok || (known.Kind != "" && known.Return < e.Return) {
			last[k] = e
		}
	}
	for _, e := range last {
		if e.Kind == "" {
			continue
		}
		e.Kind = kindEnded
		e.Return = end + 1
		operations = append(operations,
			porcupine.Operation{ClientId: e.Client, Input: e, Call: e.Call, Return: e.Return})
	}
	return operations
}

// check returns porcupine's result. If the history is illegal or too long to decide, check writes a
// visualization as HTML and returns its path.
func (h *history) check(name string) (result porcupine.CheckResult, htmlPath string, err error) {
	result, info := porcupine.CheckOperationsVerbose(lockModel, h.operations(), time.Minute)
	if result == porcupine.Ok {
		return result, "", nil
	}
	var notes []porcupine.Annotation
	for _, f := range h.faults {
		notes = append(notes, porcupine.Annotation{Tag: "faults", Start: f.begin, End: f.end,
			Description: f.name})
	}
	info.AddAnnotations(notes)
	dir := filepath.Join("..", "out", "histories")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return result, "", err
	}
	htmlPath = filepath.Join(dir, name+".html")
	return result, htmlPath, porcupine.VisualizePath(lockModel, info, htmlPath)
}

// A tally counts the events that make a history meaningful.
type tally struct {
	operations, attempts, contended, handoffs, direct, faults int
}

func (h *history) tally() (t tally) {
	t.operations, t.faults = len(h.entries), len(h.faults)
	var acquired []entry
	for _, e := range h.entries {
		switch e.Kind {
		case kindFailed:
			t.attempts++
			if e.Contended {
				t.contended++
			}
		case kindEnded:
			if e.Direct {
				t.direct++
			}
		case kindAcquired:
			t.attempts++
			acquired = append(acquired, e)
		}
	}
	slices.SortFunc(acquired, func(a, b entry) int { return cmp.Compare(a.Call, b.Call) })
	lastHolder := map[string]int{} // by lock name
	for _, e := range acquired {
		if last, ok := lastHolder[e.Name]; ok && last != e.Client {
			t.handoffs++
		}
		lastHolder[e.Name] = e.Client
	}
	return t
}

func (t tally) String() string {
	return fmt.Sprintf("%d operations, %d of %d attempts contended, %d hand-offs,"+
		" %d direct unlocks, %d faults",
		t.operations, t.contended, t.attempts, t.handoffs, t.direct, t.faults)
}

// mostlyFailed reports whether at least half of the attempts failed without finding the lock held.
func (h *history) mostlyFailed() bool {
	failed := 0
	for _, e := range h.entries {
		if e.Kind == kindFailed && !e.Contended {
			failed++
		}
	}
	return 2*failed >= h.tally().attempts
}

// lastError returns the last error of an attempt that was not contended, or "".
func (h *history) lastError() string {
	for _, e := range slices.Backward(h.entries) {
		if e.Error != "" {
			return e.Error
		}
	}
	return ""
}

// parseHistory builds a history from lines such as "1 acquire 7 10-20": client, kind, token,
// interval.
func parseHistory(lines ...string) *history {
	var h history
	for _, line := range lines {
		e := entry{Name: "k"}
		if _, err := fmt.Sscanf(line, "%d %s %d %d-%d", &e.Client, &e.Kind, &e.Token, &e.Call,
			&e.Return); err != nil {
			panic(line)
		}
		h.entries = append(h.entries, e)
	}
	return &h
}

func TestTheCheckerClassifiesHistories(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		history *history
		legal   bool
	}{
		"one after the other": {parseHistory(
			"0 acquire 1 0-9", "0 held 1 10-11", "0 end 1 12-20", "1 acquire 2 15-30",
			"1 end 2 31-32"), true},
		"acquired while the first may have ended": {parseHistory(
			"0 acquire 1 0-9", "0 held 1 10-11", "1 acquire 2 12-30", "0 end 1 11-99",
			"1 end 2 40-41"), true},
		"both at once": {parseHistory(
			"0 acquire 1 0-9", "1 acquire 2 12-30", "0 held 1 31-32", "0 end 1 33-34",
			"1 end 2 40-41"), false},
		"the second inside the first": {parseHistory(
			"0 acquire 1 0-9", "1 acquire 2 12-13", "1 end 2 14-15", "0 held 1 20-21",
			"0 end 1 33-34"), false},
		"a token that falls": {parseHistory(
			"0 acquire 5 0-9", "0 end 5 10-11", "1 acquire 4 12-13", "1 end 4 14-15"), false},
		"a token twice": {parseHistory(
			"0 acquire 5 0-9", "0 end 5 10-11", "1 acquire 5 12-13", "1 end 5 14-15"), false},
		"a killed holder, and the next": {parseHistory(
			"0 acquire 1 0-9", "0 held 1 10-11", "1 acquire 2 12-13", "1 end 2 14-15"), true},
		"a killed holder that stalled after its check": {parseHistory(
			"0 acquire 1 0-9", "0 held 1 10-30", "1 acquire 2 12-13", "1 end 2 14-15"), true},
		"a killed holder, seen after the next": {parseHistory(
			"0 acquire 1 0-9", "1 acquire 2 12-13", "1 end 2 14-15", "0 held 1 20-21"), false},
	} {
		got, htmlPath, err := tc.history.check("checker-" + strings.ReplaceAll(name, " ", "-"))
		if err != nil {
			t.Fatal(err)
		}
		if htmlPath != "" {
			if text, err := os.ReadFile(htmlPath); err != nil || len(text) == 0 {
				t.Errorf("%s: no visualization: %v", name, err)
			}
			os.Remove(htmlPath)
		}
		if (got == porcupine.Ok) != tc.legal {
			t.Errorf("%s: porcupine says %v, want legal: %v", name, got, tc.legal)
		}
	}
}
