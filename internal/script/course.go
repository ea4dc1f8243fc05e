package script

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A Course is how the run of a tick went.
type Course struct {
	Fencing uint64 // of the claim
	Attempt int
	Outcome string // see the outcomes
	Began   time.Time
	Took    time.Duration
	Owner   string // owner token of the claim
	Err     string
}

// The outcomes of a run.
const (
	OutcomeOK   = "ok"
	OutcomeFail = "fail"
	OutcomeEnd  = "end"  // how it ended is not known
	OutcomeSkip = "skip" // there was none, because the run before was under way
	OutcomeTry  = "try"  // none yet: a second or later attempt has begun; see commit.lua
	OutcomeLost = "lost" // no end is on record, and a replica has told that; see commit.lua
)

// String returns the course as note.lua takes it.
func (c Course) String() string {
	return fmt.Sprintf("%d %d %s %d %d %s\n%s", c.Fencing, c.Attempt, c.Outcome, c.Began.UnixMilli(),
		c.Took.Milliseconds(), c.Owner, c.Err)
}

// parseCourse is the reverse of String.
func parseCourse(text string) (c Course, err error) {
	head, message, _ := strings.Cut(text, "\n")
	var fields [6]string
	if !split(head, fields[:]) {
		return Course{}, badReply(text)
	}
	var numbers [4]int64
	for i, at := range []int{0, 1, 3, 4} {
		if numbers[i], err = strconv.ParseInt(fields[at], 10, 64); err != nil {
			return Course{}, badReply(text)
		}
	}
	return Course{Fencing: uint64(numbers[0]), Attempt: int(numbers[1]), Outcome: fields[2],
		Began: time.UnixMilli(numbers[2]).UTC(), Took: span(numbers[3], time.Millisecond),
		Owner: fields[5], Err: message}, nil
}

// split cuts a text at spaces into fields, of which the last gets the rest, and reports whether there
// is a rest. Unlike strings.SplitN it allocates nothing: a status page reads thousands of ticks.
func split(text string, fields []string) bool {
	last := len(fields) - 1
	for i := range last {
		fields[i], text, _ = strings.Cut(text, " ")
	}
	fields[last] = text
	return text != ""
}

// A Plan is what the nodes keep of a job besides its ticks.
type Plan struct {
	Keep  int           // at least so many ticks
	Grace time.Duration // how long after its instant a tick can still be started
	Words string        // the schedule
}

// String returns the plan as note.lua takes it.
func (p Plan) String() string {
	return fmt.Sprintf("%d %d %s", p.Keep, p.Grace.Milliseconds(), p.Words)
}

// A Tick is what a node has on record of one tick.
type Tick struct {
	At     int64  // ms
	Mark   Mark   // Owner is empty if there is none
	Course Course // the same
}

// LastAttempt returns the second or later attempt that has no end here; its Owner is empty if there is
// none.
func (t Tick) LastAttempt() (c Course) {
	switch t.Course.Outcome {
	case OutcomeTry:
		c = t.Course
	case OutcomeLost:
		c, _ = parseCourse(t.Course.Err)
	}
	return c
}

// IsOpen reports whether the tick was taken by a replica that notes ends, and has no end here.
func (t Tick) IsOpen() bool {
	return t.Course.Outcome == OutcomeTry || t.Course.Outcome == "" && NotesEnd(t.Mark.State)
}

// A Job is what a node knows of a job and its ticks.
type Job struct {
	Time    time.Duration // the node's clock
	Since   time.Duration // when its memory began; 0: it does not say
	Low     int64         // ticks up to this instant, ms, were dropped
	Holder  string        // owner token of the run lock; "": nobody has it
	Plan    Plan
	Planned int64  // since when it has had this schedule, ms; 0: it has none
	Started int64  // when the youngest replica that has the job started, ms; 0: not stored
	Ticks   []Tick // the newest first, and then those that were asked for by their instants

	LockToken uint64 // the newest fencing token of the run lock; 0: not stored
}

// ParseTicks parses the reply of ticks.lua.
func ParseTicks(text string) (job Job, err error) {
	reply, texts, err := parseTexts(text)
	if err != nil || len(texts) < 6 || len(texts)%3 != 0 {
		return Job{}, badReply(text)
	}
	job = Job{Time: reply.Time, Holder: texts[1]}
	numbers := [4]int64{}
	for i, number := range []string{texts[0], texts[3], texts[4], texts[5]} {
		if number != "" {
			if numbers[i], err = strconv.ParseInt(number, 10, 64); err != nil {
				return Job{}, badReply(text)
			}
		}
	}
	job.Since, job.Low, job.Started = span(numbers[0], time.Microsecond), numbers[1], numbers[2]
	job.LockToken = uint64(numbers[3])
	if err := job.parsePlan(texts[2]); err != nil {
		return Job{}, err
	}
	job.Ticks = slices.Grow(job.Ticks, (len(texts)-6)/3)
	for i := 6; i < len(texts); i += 3 {
		tick, err := parseTick(texts[i], texts[i+1], texts[i+2])
		if err != nil {
			return Job{}, err
		}
		job.Ticks = append(job.Ticks, tick)
	}
	return job, nil
}

func (j *Job) parsePlan(text string) error {
	if text == "" {
		return nil
	}
	fields := strings.SplitN(text, " ", 4)
	var numbers [3]int64
	for i := range numbers {
		var err error
		if len(fields) < 4 {
			return badReply(text)
		}
		if numbers[i], err = strconv.ParseInt(fields[i], 10, 64); err != nil {
			return badReply(text)
		}
	}
	j.Planned = numbers[0]
	j.Plan = Plan{Keep: int(numbers[1]), Grace: span(numbers[2], time.Millisecond), Words: fields[3]}
	return nil
}

func parseTick(at, mark, course string) (t Tick, err error) {
	if t.At, err = strconv.ParseInt(at, 10, 64); err != nil {
		return Tick{}, badReply(at)
	}
	if mark != "" {
		if t.Mark, err = parseMark(mark); err != nil {
			return Tick{}, err
		}
	}
	if course != "" {
		t.Course, err = parseCourse(course)
	}
	return t, err
}

// parseTexts parses a reply that goes on with texts, each behind its length.
func parseTexts(text string) (reply Reply, texts []string, err error) {
	// The letter stands apart here.
	reply, rest, err := parseHead(text, "+", true)
	const usualText = 48 // bytes
	texts = slices.Grow(texts, len(rest)/usualText)
	for err == nil && rest != "" {
		var length int64
		if length, rest, err = cutNumber(rest); err != nil {
			break
		}
		if int64(len(rest)) <= length || rest[0] != ' ' {
			return Reply{}, nil, badReply(text)
		}
		texts, rest = append(texts, rest[1:1+length]), rest[1+length:]
	}
	if err != nil {
		return Reply{}, nil, badReply(text)
	}
	return reply, texts, nil
}
