package fakenode

import (
	"errors"
	"maps"
	"slices"
	"strconv"
)

// An entry is the value of a key: a string or a hash.
type entry struct {
	text      string
	hash      map[string]string // nil for a string
	expiresMS int64             // Unix time by the node's clock, or noExpiry
	minScore  float64           // job list only: a lower bound for the scores, or 0 if unknown

	// tickLists caches the results of listTicks until the hash changes. Every replica reads the
	// same ticks, which otherwise takes a fifth of a simulation's time.
	tickLists map[[2]string]string
}

// noExpiry is the expiresMS of a key that never expires. Any other negative time is in the past.
const noExpiry = -1 << 63

// The values that PTTL returns for a key that never expires and for a key that does not exist.
const (
	pttlNoExpiry = -1
	pttlNoKey    = -2
)

// A view runs Redis commands on the node's dataset. As in a script, its time does not advance.
// After a command has failed, later commands do nothing.
type view struct {
	entries  map[string]*entry
	now      int64 // Unix time in microseconds, by the node's clock
	readOnly bool
	full     bool
	err      error
}

// view returns a view of the dataset at the current time. Called with n.mu held.
func (n *Node) view() view {
	return view{entries: n.entries, now: n.clock.now().UnixMicro(),
		readOnly: n.identity.isReplica, full: n.full}
}

// A replyError is an error reply from the node. The connection still works.
type replyError string

func (e replyError) Error() string { return string(e) }

// RedisError marks it as an error reply, as go-redis does.
func (replyError) RedisError() {}

const wrongType = "WRONGTYPE Operation against a key holding the wrong kind of value"

func (v *view) fail(text string) {
	if v.err == nil {
		v.err = errors.New(text)
	}
}

// find returns the entry of a key, or nil. If the key has expired, it removes it.
func (v *view) find(key string) *entry {
	e := v.entries[key]
	if e != nil && e.expiresMS != noExpiry && v.nowMS() > e.expiresMS {
		delete(v.entries, key)
		return nil
	}
	return e
}

func (v *view) nowMS() int64 { return v.now / 1000 }

// mayWrite reports whether a command may write. grows is true if it needs memory.
func (v *view) mayWrite(grows bool) bool {
	switch {
	case v.err != nil:
	case v.readOnly:
		v.fail("READONLY You can't write against a read only replica.")
	case v.full && grows:
		v.fail("OOM command not allowed when used memory > 'maxmemory'.")
	}
	return v.err == nil
}

// integer parses a number of milliseconds as Redis commands do.
func (v *view) integer(text string) (int64, bool) {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		v.fail("ERR value is not an integer or out of range")
	}
	return n, err == nil
}

func (v *view) get(key string) (string, bool) {
	if v.err != nil {
		return "", false
	}
	e := v.find(key)
	if e == nil {
		return "", false
	}
	if e.hash != nil {
		v.fail(wrongType)
		return "", false
	}
	return e.text, true
}

// set implements SET PX. It replaces any previous value.
func (v *view) set(key, text, px string) { v.write(key, text, px, false) }

// setNX implements SET NX PX. It reports whether it set the key.
func (v *view) setNX(key, text, px string) bool { return v.write(key, text, px, true) }

func (v *view) write(key, text, px string, onlyNew bool) bool {
	if !v.mayWrite(true) {
		return false
	}
	ms, ok := v.integer(px)
	switch {
	case !ok:
		return false
	case ms <= 0:
		v.fail("ERR invalid expire time in 'set' command")
		return false
	case onlyNew && v.find(key) != nil:
		return false
	}
	v.entries[key] = &entry{text: text, expiresMS: v.nowMS() + ms}
	return true
}

func (v *view) pttl(key string) int64 {
	e := v.find(key)
	switch {
	case e == nil:
		return pttlNoKey
	case e.expiresMS == noExpiry:
		return pttlNoExpiry
	}
	return e.expiresMS - v.nowMS()
}

func (v *view) pexpire(key, px string) {
	if !v.mayWrite(false) {
		return
	}
	ms, ok := v.integer(px)
	e := v.find(key)
	switch {
	case !ok || e == nil:
	case ms <= 0:
		delete(v.entries, key)
	default:
		e.expiresMS = v.nowMS() + ms
	}
}

func (v *view) del(key string) {
	if v.mayWrite(false) {
		delete(v.entries, key)
	}
}

// hashOf returns the hash under a key, or nil if there is none.
func (v *view) hashOf(key string) *entry {
	if v.err != nil {
		return nil
	}
	e := v.find(key)
	if e != nil && e.hash == nil {
		v.fail(wrongType)
		return nil
	}
	return e
}

func (v *view) hget(key, field string) (string, bool) {
	e := v.hashOf(key)
	if e == nil {
		return "", false
	}
	text, ok := e.hash[field]
	return text, ok
}

// hmget returns the values of fields, and whether all of them exist.
func (v *view) hmget(key string, fields ...string) (texts []string, all bool) {
	texts, all = make([]string, len(fields)), true
	for i, field := range fields {
		text, ok := v.hget(key, field)
		texts[i], all = text, all && ok
	}
	return texts, all
}

func (v *view) hkeys(key string) []string {
	e := v.hashOf(key)
	if e == nil {
		return nil
	}
	return slices.AppendSeq(make([]string, 0, len(e.hash)), maps.Keys(e.hash))
}

func (v *view) hdel(key, field string) {
	if e := v.hashOf(key); e != nil && v.mayWrite(false) {
		delete(e.hash, field)
		e.tickLists = nil
	}
}

// hset implements HSET. pairs holds alternating field names and values.
func (v *view) hset(key string, pairs ...string) {
	if !v.mayWrite(true) {
		return
	}
	e := v.hashOf(key)
	if v.err != nil {
		return
	}
	if e == nil {
		e = &entry{hash: make(map[string]string), expiresMS: noExpiry}
		v.entries[key] = e
	}
	e.tickLists = nil
	for i := 0; i+1 < len(pairs); i += 2 {
		e.hash[pairs[i]] = pairs[i+1]
	}
}
