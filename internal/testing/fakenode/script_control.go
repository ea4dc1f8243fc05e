package fakenode

import (
	"math"
	"regexp"
	"strconv"
	"strings"
)

// The sizes up to which the control records may grow by a forget record, by a new pause, and by any
// other record.
const (
	forgetLimit  = 128 << 10
	pauseLimit   = 256 << 10
	controlLimit = 360 << 10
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
	stored, _ := r.hmget(c.hash, "stamp", "size", "swept")
	stamp, _ := strconv.ParseInt(stored[0], 10, 64)
	c.size, _ = strconv.Atoi(stored[1])
	swept, _ := strconv.ParseFloat(stored[2], 64)
	mode, ttl, rest := r.arg(1), r.arg(2), r.args[min(r.script.Keys+3, len(r.args)):]
	switch {
	case mode == "put":
		if math.Abs(float64(r.nowMS())-swept) >= sweepInterval {
			c.sweep()
		}
		changed := false
		for i := 0; i+1 < len(rest); i += 2 {
			changed = c.put(rest[i], rest[i+1]) || changed
		}
		if changed {
			stamp = max(r.now, stamp+1)
			r.hset(c.hash, "stamp", strconv.FormatInt(stamp, 10))
			r.pexpire(c.hash, ttl)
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

// sweep deletes the expired records and recounts the size.
func (c *controlRun) sweep() {
	c.hset(c.hash, "swept", strconv.FormatInt(c.nowMS(), 10))
	c.size = 0
	for _, field := range c.hkeys(c.hash) {
		switch value, _ := c.hget(c.hash, field); {
		case !controlField.MatchString(field):
		case c.isLive(value):
			c.size += recordSize(field, value)
		default:
			c.hdel(c.hash, field)
		}
	}
	c.hset(c.hash, "size", strconv.Itoa(c.size))
	c.pexpire(c.hash, c.arg(2))
}

// put writes one record, and reports whether that changed the hash.
func (c *controlRun) put(field, value string) bool {
	old, exists := c.hget(c.hash, field)
	if !c.isLive(value) || c.isLive(old) && !c.wins(value, old) {
		return false
	}
	growth, limit := recordSize(field, value), controlLimit
	if exists {
		growth -= recordSize(field, old)
	}
	job, forgets := strings.CutPrefix(field, "forget 0 ")
	if forgets {
		limit = forgetLimit
	} else if !exists && c.number(word(value, 1)) == 0 {
		limit = pauseLimit
	}
	fits := growth <= 0 || c.size+growth <= limit
	if fits {
		c.size += growth
		c.hset(c.hash, field, value, "size", strconv.Itoa(c.size))
	}
	if forgets {
		c.unlist(job, c.tokenOf(value))
	} else if !fits {
		c.refused++
	}
	return fits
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

// claimedPause returns the part of a claim's reply that describes the job's pause record.
func claimedPause(r *run) string {
	lock := r.key(1)
	job := lock[min(max(int(r.number(r.arg(12)))-1, 0), len(lock)):]
	value, _ := r.hget(r.key(4), "pause 0 "+job)
	if numbers := pauseValue.FindStringSubmatch(value); numbers != nil {
		return "," + strings.Join(numbers[1:], ",")
	}
	return ""
}
