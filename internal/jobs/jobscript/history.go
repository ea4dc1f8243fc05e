package jobscript

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// split splits text at spaces into fields. The last field gets the remainder, and split reports
// whether that is non-empty. Unlike strings.SplitN it does not allocate, which matters because a
// status page reads thousands of ticks.
func split(text string, fields []string) bool {
	last := len(fields) - 1
	for i := range last {
		fields[i], text, _ = strings.Cut(text, " ")
	}
	fields[last] = text
	return text != ""
}

// A StoredSchedule is what the nodes store about a job besides its ticks.
type StoredSchedule struct {
	Keep        int           // the minimum number of ticks to keep
	Grace       time.Duration // how long after its scheduled time a tick may still start
	Description string        // the schedule as text
	Zones       string        // see ticktime.EncodeZones; "" if none are stored
	ExactlyOnce bool          // the job has a checkpoint
}

// String encodes the schedule for plan.lua.
func (p StoredSchedule) String() string {
	text := fmt.Sprintf("%d %d %s", p.Keep, p.Grace.Milliseconds(), p.Description)
	if p.ExactlyOnce {
		p.Zones = exactlyOncePrefix + p.Zones
	}
	if p.Zones != "" {
		return "@" + p.Zones + "\n" + text
	}
	return text
}

// A Tick is what one node stores about one tick.
type Tick struct {
	At     int64      // the scheduled time, in ms
	Record TickRecord // Owner is empty if there is none
	Result RunResult  // Owner is empty if there is none
	Retry  *Retry     // nil if there is none
}

// LastAttempt returns the retry that has no result on this node. Its Owner is empty if there is
// none.
func (t Tick) LastAttempt() (c RunResult) {
	switch t.Result.Outcome {
	case OutcomeTry:
		c = t.Result
	case OutcomeLost:
		c, _ = parseRunResult(t.Result.Err)
	}
	return c
}

// IsOpen reports whether the tick is committed with the promise of a result, and this node has no
// result yet.
func (t Tick) IsOpen() bool {
	if t.Result.Outcome == "" {
		return PromisesResult(t.Record.State)
	}
	return t.Result.Outcome == OutcomeTry
}

// A Job is what one node stores about a job and its ticks.
type Job struct {
	Time          time.Duration // the node's clock
	Since         time.Duration // a restart or eviction lost the records up to then; 0 if unknown
	KeptSince     time.Duration // how far back the data goes that it loaded then; 0 if unknown
	PrunedUpTo    int64         // ticks up to this time, in ms, were pruned
	Holder        string        // owner token of the run lock; "" if it is free
	Schedule      StoredSchedule
	ScheduleSince int64   // when the node first stored this schedule, in ms; 0 if it has none
	Started       int64   // start time of the job's newest replica, in ms; 0 if not stored
	Ticks         []Tick  // newest first, followed by explicitly requested ticks
	Waiting       []int64 // the stored list of ticks that wait for a catch-up run, in ms
	WaitingForRun []int64 // the ticks of that list that wait for the previous run instead

	Owed, GivenUp string // for ParseOwedReport and ParseGivenUp
	Stopped       bool   // the job's row is deleted or invalid

	LockToken uint64        // the run lock's newest fencing token; 0 if not stored
	LockTTL   time.Duration // until the run lock expires; 0 if it is free or never expires

	Pause, Cancel, Drop Control // the job's control records, without its name; zero if there is none

	Conflict ScheduleConflict
	Former   []FormerSchedule // newest first

	Pruned     []PrunedSpan
	SpansSince SpansSince

	Restored bool // the node is not ready after a restart, which may have lost records
}

// jobHeadTexts is how many strings ticks.lua returns for every job. Groups of three follow them.
const jobHeadTexts = 6

// ParseTicks parses the reply of ticks.lua for one job.
func ParseTicks(text string) (Job, error) {
	reply, texts, err := script.ParseTexts(text)
	if err != nil || len(texts) < jobHeadTexts || len(texts)%3 != 0 {
		return Job{}, script.BadReply(text)
	}
	return parseJob(reply.Time, texts)
}

// parseJob parses the strings that ticks.lua returns for one job. now is the node's clock.
func parseJob(now time.Duration, texts []string) (job Job, err error) {
	job = Job{Time: now, Holder: texts[1]}
	numbers := [4]int64{}
	for i, number := range []string{texts[0], texts[3], texts[4], texts[5]} {
		if number != "" {
			if numbers[i], err = strconv.ParseInt(number, 10, 64); err != nil {
				return Job{}, script.BadReply(number)
			}
		}
	}
	job.Since = script.ToDuration(numbers[0], time.Microsecond)
	job.PrunedUpTo = numbers[1]
	job.Started = numbers[2]
	job.LockToken = uint64(numbers[3])
	if err := job.parseSchedule(texts[2]); err != nil {
		return Job{}, err
	}
	job.Ticks = slices.Grow(job.Ticks, (len(texts)-jobHeadTexts)/3)
	for i := jobHeadTexts; i < len(texts); i += 3 {
		if err := job.parseGroup(texts[i], texts[i+1], texts[i+2]); err != nil {
			return Job{}, err
		}
	}
	return job, nil
}

// parseGroup parses a group of three strings. Its label is a word, or the scheduled time of a tick.
func (j *Job) parseGroup(label, first, second string) error {
	switch label {
	case "lock":
		ms, _ := strconv.ParseInt(first, 10, 32)                   // only a hint for the next read
		j.LockTTL = time.Duration(max(ms+1, 0)) * time.Millisecond // a key outlives PTTL 0
	case "control":
		j.Pause = parseControl(ControlKey{Kind: ControlPause}, first)
		j.Cancel = parseControl(ControlKey{Kind: ControlCancel}, second)
	case "waiting":
		j.Waiting = parseWaiting(first, "")
		j.WaitingForRun = parseWaiting(first, WaitsForRun)
	case "stopped":
		j.Stopped = true
	case "owed":
		j.Owed = first
		j.GivenUp = second
	case "drop":
		j.Drop = parseControl(ControlKey{Kind: ControlDrop}, first)
	case "retry": // of the preceding tick
		if len(j.Ticks) == 0 {
			return script.BadReply(label)
		}
		j.Ticks[len(j.Ticks)-1].Retry = new(parseRetry(first))
	case "pruned":
		j.Pruned = parsePruned(first)
		j.SpansSince = parseSpansSince(first, j.Pruned)
	case "conflict":
		j.Conflict = parseConflict(first)
	case "past":
		kept, _ := strconv.ParseInt(second, 10, 64)
		j.Former = parseFormer(first)
		j.KeptSince = script.ToDuration(kept, time.Microsecond)
	case "zones":
		j.parseZones(first)
	case "brief":
		return j.parseBrief(first, second)
	default:
		tick, err := parseTick(label, first, second)
		if err != nil {
			return err
		}
		j.Ticks = append(j.Ticks, tick)
	}
	return nil
}

func (j *Job) parseSchedule(text string) error {
	if text == "" {
		return nil
	}
	fields := strings.SplitN(text, " ", 4)
	var numbers [3]int64
	for i := range numbers {
		var err error
		if len(fields) < 4 {
			return script.BadReply(text)
		}
		if numbers[i], err = strconv.ParseInt(fields[i], 10, 64); err != nil {
			return script.BadReply(text)
		}
	}
	j.ScheduleSince = numbers[0]
	j.Schedule = StoredSchedule{Keep: int(numbers[1]),
		Grace: script.ToDuration(numbers[2], time.Millisecond), Description: fields[3]}
	return nil
}

// parseZones sets the zones of the schedule, unless they were stored for an earlier schedule.
func (j *Job) parseZones(text string) {
	if zones, ok := strings.CutPrefix(text, strconv.FormatInt(j.ScheduleSince, 10)+" "); ok {
		j.Schedule.Zones, j.Schedule.ExactlyOnce = strings.CutPrefix(zones, exactlyOncePrefix)
	}
}

// maxWaiting limits a list of waiting ticks, which another program may have written.
const maxWaiting = 200

// WaitsForRun precedes a time in the field waiting if that tick waits for the previous run.
const WaitsForRun = "w"

// parseWaiting returns the sorted, distinct times that have a prefix in the field waiting. It skips
// other words.
func parseWaiting(text, prefix string) (ticks []int64) {
	for word := range strings.FieldsSeq(text) {
		word, found := strings.CutPrefix(word, prefix)
		if at, err := strconv.ParseInt(word, 10, 64); found && err == nil && len(ticks) < maxWaiting {
			ticks = append(ticks, at)
		}
	}
	slices.Sort(ticks)
	return slices.Compact(ticks)
}

func parseTick(at, record, result string) (t Tick, err error) {
	if t.At, err = strconv.ParseInt(at, 10, 64); err != nil {
		return Tick{}, script.BadReply(at)
	}
	if record != "" {
		if t.Record, err = parseTickRecord(record); err != nil {
			return Tick{}, err
		}
	}
	if result != "" {
		t.Result, err = parseRunResult(result)
	}
	return t, err
}
