package fakenode

import (
	"cmp"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// The limits of control.lua, in bytes.
const (
	maxPauses      = 256 << 10
	maxPinned      = 288 << 10
	evictDownTo    = 320 << 10
	evictAbove     = 360 << 10
	maxControlSize = 376 << 10
)

const (
	sweepInterval   = 60_000     // ms
	renewalInterval = 86_400_000 // ms
)

var (
	controlField = regexp.MustCompile(`^[a-zA-Z]+ \d+ `)
	controlValue = regexp.MustCompile(`^\d+ \d+ `)
	pauseValue   = regexp.MustCompile(`^(\d+) \d+ (\d+) (\d+) `)
)

// A controlRun is one execution of control.lua.
type controlRun struct {
	*run
	hash          string
	size, refused int
}

// control implements control.lua. It reads and writes the control records.
func control(r *run) string {
	c := &controlRun{run: r, hash: r.key(1)}
	stored, _ := r.hmget(c.hash, "stamp", "size", "swept", "evicted")
	stamp, _ := strconv.ParseInt(stored[0], 10, 64)
	c.size, _ = strconv.Atoi(stored[1])
	swept, _ := strconv.ParseFloat(stored[2], 64)
	mode, ttl, rest := r.arg(1), r.arg(2), r.args[min(r.script.Keys+3, len(r.args)):]
	switch {
	case mode == "put", mode == "copy":
		if math.Abs(float64(r.nowMS())-swept) >= sweepInterval {
			c.sweep()
		}
		changed, urgent := false, false
		for i := 0; i+1 < len(rest); i += 2 {
			if c.put(rest[i], rest[i+1]) {
				changed, urgent = true, urgent || !strings.HasPrefix(rest[i], "forget ")
			}
		}
		if changed {
			stamp = max(r.now, stamp+1)
			r.hset(c.hash, "stamp", strconv.FormatInt(stamp, 10))
			r.pexpire(c.hash, ttl)
		}
		if urgent {
			r.publish(r.arg(3), "")
		}
	case mode == "list":
		for i := 1; i+1 < len(rest); i += 2 {
			c.list(rest[i], rest[i+1], r.number(rest[0]))
		}
	case mode == "poll" && stamp > 0 && !r.readOnly &&
		float64(r.pttl(c.hash)) < r.number(ttl)-renewalInterval:
		r.pexpire(c.hash, ttl)
	}
	var reply strings.Builder
	reply.WriteString("+ " + r.time())
	appendField(&reply, strconv.FormatInt(stamp, 10))
	appendField(&reply, strconv.Itoa(c.refused))
	if mode == "get" {
		if stored[3] != "" {
			appendField(&reply, "evicted")
			appendField(&reply, stored[3])
		}
		c.get(&reply, rest)
	}
	return r.limitReply(reply.String(), "ERR the control records are too large: delete their key")
}

// get appends the records with these fields to the reply, or all records if there are no fields.
func (c *controlRun) get(reply *strings.Builder, fields []string) {
	if len(fields) == 0 {
		fields = c.hkeys(c.hash)
	}
	for _, field := range fields {
		if value, _ := c.hget(c.hash, field); controlField.MatchString(field) && c.isLive(value) {
			appendField(reply, field)
			appendField(reply, value)
		}
	}
}

func (c *controlRun) isLive(value string) bool {
	if !controlValue.MatchString(value) {
		return false
	}
	expiry := c.number(word(value, 1))
	return expiry == 0 || expiry > float64(c.nowMS())
}

// recordSize returns the bytes that a record takes in a reply.
func recordSize(field, value string) int { return len(field) + len(value) + 12 }

func isPinned(field, value string) bool {
	return word(value, 1) == "0" || word(field, 0) == "run" || word(field, 0) == "rerun"
}

// sweep deletes the expired records and recounts the size. It returns the size of the pinned
// records, and the other records by field.
func (c *controlRun) sweep() (pinned int, others map[string]string) {
	c.hset(c.hash, "swept", strconv.FormatInt(c.nowMS(), 10))
	c.size, others = 0, make(map[string]string)
	for _, field := range c.hkeys(c.hash) {
		switch value, _ := c.hget(c.hash, field); {
		case !controlField.MatchString(field):
		case !c.isLive(value):
			c.hdel(c.hash, field)
		case isPinned(field, value):
			c.size += recordSize(field, value)
			pinned += recordSize(field, value)
		default:
			c.size += recordSize(field, value)
			others[field] = value
		}
	}
	c.hset(c.hash, "size", strconv.Itoa(c.size))
	c.pexpire(c.hash, c.arg(2))
	return pinned, others
}

// evict deletes the records that would expire first, and before them those of a Resume that ended
// no pause.
func (c *controlRun) evict() {
	_, others := c.sweep()
	rank := func(field string) float64 {
		if word(field, 0) == "pause" && word(others[field], 2) == "0" {
			return c.number(word(others[field], 1)) - c.number(c.arg(2))
		}
		return c.number(word(others[field], 1))
	}
	fields := slices.Sorted(maps.Keys(others))
	slices.SortStableFunc(fields, func(a, b string) int { return cmp.Compare(rank(a), rank(b)) })
	for _, field := range fields {
		if c.size <= evictDownTo {
			break
		}
		c.size -= recordSize(field, others[field])
		c.hdel(c.hash, field)
		c.hset(c.hash, "size", strconv.Itoa(c.size), "evicted", strconv.FormatInt(c.nowMS(), 10))
	}
}

// mayPin reports whether the pinned records stay within their limit if value replaces old.
func (c *controlRun) mayPin(field, value, old string) bool {
	growth, limit := recordSize(field, value), maxPinned
	if c.isLive(old) && isPinned(field, old) {
		growth -= recordSize(field, old)
	} else if word(value, 1) == "0" {
		limit = maxPauses
	}
	if growth <= 0 || c.size+growth <= limit {
		return true
	}
	pinned, _ := c.sweep()
	return pinned+growth <= limit
}

// put writes one record, and reports whether that changed the hash.
func (c *controlRun) put(field, value string) bool {
	old, _ := c.hget(c.hash, field)
	if !c.isLive(value) || c.isLive(old) && !c.wins(value, old) {
		return false
	}
	fits := c.arg(1) == "copy" || !isPinned(field, value) || c.mayPin(field, value, old)
	growth := recordSize(field, value)
	if fits && c.size+growth > evictAbove {
		c.evict()
	}
	if old, exists := c.hget(c.hash, field); exists {
		growth -= recordSize(field, old)
	}
	if !fits || growth > 0 && c.size+growth > maxControlSize {
		c.refused++
		return false
	}
	c.size += growth
	c.hset(c.hash, field, value, "size", strconv.Itoa(c.size))
	if job, forgets := strings.CutPrefix(field, "forget 0 "); forgets {
		c.unlist(job, c.tokenOf(value))
	}
	return true
}

// wins compares two values by version, and then by bytes.
func (c *controlRun) wins(a, b string) bool {
	if x, y := c.tokenOf(a), c.tokenOf(b); x != y {
		return x > y
	}
	return a > b
}

// list copies a job from another node's list, unless it has expired or was forgotten since.
func (c *controlRun) list(job, seen string, lifetime float64) {
	left := min(c.number(seen)+lifetime-float64(c.nowMS()), lifetime)
	forget, _ := c.hget(c.hash, "forget 0 "+job)
	if left <= 0 || c.isLive(forget) && c.number(seen)*1000 <= c.tokenOf(forget) {
		return
	}
	if old, listed := c.hget(c.key(2), job); listed {
		seen = old
	}
	c.hset(c.key(2), job, seen)
	if e := c.hashOf(c.key(2)); e != nil {
		e.minScore = min(e.minScore, c.number(seen))
	}
	if float64(c.pttl(c.key(2))) < left {
		c.pexpire(c.key(2), strconv.FormatInt(int64(left), 10))
	}
}

// unlist removes a job from the job list, unless it was announced after a time, in us.
func (c *controlRun) unlist(job string, at float64) {
	if e := c.find(c.key(2)); e != nil && !c.full && !c.readOnly {
		if seen, ok := e.hash[job]; ok && c.number(seen)*1000 <= at {
			c.hdel(c.key(2), job)
		}
	}
}

// claimedControl returns the value of the claimed job's control record of a kind.
func claimedControl(r *run, kind string) string {
	lock := r.key(1)
	job := lock[min(max(int(r.number(r.arg(12)))-1, 0), len(lock)):]
	value, _ := r.hget(r.key(4), kind+" 0 "+job)
	return value
}

// firstUncanceledToken returns the smallest token that the claimed job's cancel record leaves out.
func firstUncanceledToken(r *run) float64 {
	return float64(leadingNumber(claimedControl(r, "cancel"))) + 1
}

// claimedPause returns the part of a claim's reply that describes the job's pause record.
func claimedPause(r *run) string {
	value := claimedControl(r, "pause")
	if numbers := pauseValue.FindStringSubmatch(value); numbers != nil {
		return "," + strings.Join(numbers[1:], ",")
	}
	return ""
}
