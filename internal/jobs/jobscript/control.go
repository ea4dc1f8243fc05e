package jobscript

import (
	"fmt"
	"maps"
	"strconv"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// A ControlKind says what a control record asks for.
type ControlKind string

// The kinds of control records. The writer sets their expiry:
//
//	pause, cancel, drop  30 days, for a pause from its end
//	run, rerun           the deadline of the request
//	forget               a week; for a deleted row a minute, unless a node is down
//	ask                  20 s
//	have, refresh        a minute
//	source               never
const (
	ControlPause  ControlKind = "pause"  // a pause that is in force, or the last one that ended
	ControlCancel ControlKind = "cancel" // cancels the runs up to a fencing token
	ControlRun    ControlKind = "run"    // a request for a manual run
	ControlRerun  ControlKind = "rerun"  // a request to run a tick again
	ControlDrop   ControlKind = "drop"   // closes missed ticks instead of catching them up
	ControlForget ControlKind = "forget" // removes the job from the list of jobs
	ControlAsk    ControlKind = "ask"    // asks whether any replica has the job
	ControlHave   ControlKind = "have"   // the answer of a replica that has the job

	ControlRefresh ControlKind = "refresh" // replicas should load their source of jobs
	ControlSource  ControlKind = "source"  // its version is when a replica first had a source
)

// The keys of the records that belong to no job.
var (
	RefreshKey = ControlKey{Kind: ControlRefresh, Job: "*"}
	SourceKey  = ControlKey{Kind: ControlSource, Job: "*"}
)

// A ControlKey names a control record.
type ControlKey struct {
	Kind ControlKind
	At   int64 // the tick of a request, in ms; 0 for the other kinds
	Job  string
}

// Field returns the record's field in the control hash.
func (k ControlKey) Field() string { return fmt.Sprintf("%s %d %s", k.Kind, k.At, k.Job) }

// A Control is a control record: what an operator has asked of a job. The zero value stands for no
// record.
type Control struct {
	ControlKey

	// Version orders the values of one record. It is the time of the write by the nodes' clocks, in
	// us. A cancel record has the largest canceled fencing token instead. For a request, the time
	// must be taken before the operator reads the tick.
	Version int64
	// Expires is when the nodes drop the record, in ms. It is 0 for a pause that is in force. For a
	// request it is also the deadline of the commit.
	Expires int64

	Since, Until int64 // of a pause or a drop, in ms; Until is exclusive, and 0 during a pause

	Replaces uint64 // of a rerun: the fencing token of the run that it replaces
	Attempt  int    // of a request: the number of the attempt

	By     string // identity of the operator's client
	Reason string
}

// Value encodes the record for control.lua: the version, the expiry, two numbers that depend on the
// kind, the identity, a newline and the reason.
func (c Control) Value() string {
	first, second := int64(c.Replaces), int64(c.Attempt)
	if c.Kind == ControlPause || c.Kind == ControlDrop {
		first = c.Since
		second = c.Until
	}
	return fmt.Sprintf("%d %d %d %d %s\n%s", c.Version, c.Expires, first, second, c.By, c.Reason)
}

// After reports whether c wins over another value of the same record. The larger version wins, and
// on a tie the larger text.
func (c Control) After(other Control) bool {
	if c.Version != other.Version {
		return c.Version > other.Version
	}
	return c != other && c.Value() > other.Value()
}

// Made returns when the record was made, in ms.
func (c Control) Made() int64 { return c.Version / 1000 }

// Expired reports whether the record has expired at the given time, in ms.
func (c Control) Expired(now int64) bool { return c.Expires != 0 && c.Expires <= now }

// Pinned reports whether c is a pause in force or a request. A node may evict any other record.
func (c Control) Pinned() bool {
	return c.Expires == 0 || c.Kind == ControlRun || c.Kind == ControlRerun
}

// Cancels reports whether c is a cancel record that covers the run with this fencing token.
func (c Control) Cancels(token uint64) bool {
	return c.Kind == ControlCancel && token <= uint64(c.Version)
}

// Pause returns the period of a pause record.
func (c Control) Pause() Pause { return Pause{Version: c.Version, Since: c.Since, Until: c.Until} }

// A Pause is the part of a pause record that a claim needs. The zero value stands for no pause.
type Pause struct {
	Version      int64
	Since, Until int64 // in ms; Until is 0 while the pause is in force
}

// InForce reports whether the job is paused.
func (p Pause) InForce() bool { return p.Since > 0 && p.Until == 0 }

// Covers reports whether a scheduled time, in ms, lies within the pause.
func (p Pause) Covers(at int64) bool {
	hasBegun := p.Since > 0 && p.Since <= at
	hasEnded := p.Until != 0 && at >= p.Until
	return hasBegun && !hasEnded
}

// KeepsJob reports whether the job must stay listed and must not retire: during the pause and for a
// day after it, so that an operator can rerun the paused ticks.
func (p Pause) KeepsJob(now time.Time) bool {
	endedRecently := p.Since > 0 && now.Sub(time.UnixMilli(p.Until)) < 24*time.Hour
	return p.InForce() || endedRecently
}

// Newer returns whichever of the two pauses wins. As with [Control.After], a pause that has ended
// wins a tie.
func (p Pause) Newer(other Pause) Pause {
	winsTie := other.Version == p.Version && p.InForce() && !other.InForce()
	if other.Version > p.Version || winsTie {
		return other
	}
	return p
}

// Controls is one node's reply to control.lua.
type Controls struct {
	Time    time.Duration // the node's clock
	Stamp   int64         // changes with every write; 0 if the node has no records
	Refused int           // how many records were not written, for lack of space
	Evicted int64         // when records were last deleted to make room, in ms; 0 if never
	Partial bool          // Records has only the changes since the stamp that was asked for
	Records map[ControlKey]Control
}

// Complete returns a partial reply as if it had read all records. earlier has all records as of the
// stamp that was asked for. Complete reuses that map.
func (c Controls) Complete(earlier map[ControlKey]Control) Controls {
	if c.Partial && earlier != nil {
		maps.Copy(earlier, c.Records)
		c.Records = earlier
	}
	now := c.Time.Milliseconds()
	maps.DeleteFunc(c.Records, func(_ ControlKey, r Control) bool { return r.Expired(now) })
	c.Partial = false
	return c
}

// ParseControls parses the reply of control.lua. It omits records that are damaged or of an unknown
// kind, so that one such record does not hide the others.
func ParseControls(text string) (Controls, error) {
	reply, texts, err := script.ParseTexts(text)
	if err != nil || len(texts) < 2 || len(texts)%2 != 0 {
		return Controls{}, script.BadReply(text)
	}
	var numbers [2]int64
	if !parseNumbers(texts, numbers[:]) {
		return Controls{}, script.BadReply(text)
	}
	all := Controls{Time: reply.Time, Stamp: numbers[0], Refused: int(numbers[1])}
	if len(texts) > 2 {
		all.Records = make(map[ControlKey]Control, len(texts)/2-1)
	}
	for i := 2; i < len(texts); i += 2 {
		if texts[i] == "evicted" {
			all.Evicted, _ = strconv.ParseInt(texts[i+1], 10, 64)
		} else if texts[i] == "since" {
			all.Partial = true
		} else if c := parseControl(parseControlKey(texts[i]), texts[i+1]); c.Kind != "" {
			all.Records[c.ControlKey] = c
		}
	}
	return all, nil
}

// parseControlKey is the inverse of ControlKey.Field. It returns the zero value for any other text.
func parseControlKey(field string) ControlKey {
	var fields [3]string
	var at [1]int64
	if !split(field, fields[:]) || !parseNumbers(fields[1:], at[:]) {
		return ControlKey{}
	}
	switch kind := ControlKind(fields[0]); kind {
	case ControlPause, ControlCancel, ControlRun, ControlRerun, ControlForget, ControlAsk,
		ControlHave, ControlDrop, ControlRefresh, ControlSource:
		return ControlKey{Kind: kind, At: at[0], Job: fields[2]}
	}
	return ControlKey{}
}

// parseControl is the inverse of Control.Value. It returns the zero value for any other text.
func parseControl(key ControlKey, value string) Control {
	head, reason, _ := strings.Cut(value, "\n")
	var fields [5]string
	var numbers [4]int64
	split(head, fields[:])
	if !parseNumbers(fields[:], numbers[:]) {
		return Control{}
	}
	c := Control{ControlKey: key, Version: numbers[0], Expires: numbers[1], By: fields[4],
		Reason: reason}
	if key.Kind == ControlPause || key.Kind == ControlDrop {
		c.Since = numbers[2]
		c.Until = numbers[3]
	} else {
		c.Replaces = uint64(numbers[2])
		c.Attempt = int(numbers[3])
	}
	return c
}

// parseNumbers fills numbers from the first texts. It reports whether all are unsigned integers.
func parseNumbers(texts []string, numbers []int64) bool {
	for i := range numbers {
		n, err := strconv.ParseUint(texts[i], 10, 63)
		if err != nil {
			return false
		}
		numbers[i] = int64(n)
	}
	return true
}

// IsBulkRerun reports whether c asks for one of many reruns, as those of an incident.
func (c Control) IsBulkRerun() bool { return c.Kind == ControlRerun && c.Reason != "" }
