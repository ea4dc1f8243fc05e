package fakenode

import (
	"errors"
	"strconv"
)

// An entry is the value of a key: a string or a hash. A sorted set is a hash of scores.
type entry struct {
	text      string
	hash      map[string]string // nil for a string
	expiresMS int64             // Unix time by the node's clock, or noExpiry
	order     []scored          // of a sorted set; nil until a command needs it
}

// noExpiry is the expiresMS of a key that never expires. Any other negative time is in the past.
const noExpiry = -1 << 63

// The values that PTTL returns for a key that never expires and for a key that does not exist.
const (
	pttlNoExpiry = -1
	pttlNoKey    = -2
)

// A view runs Redis commands on the node's dataset. As in a script, its time does not advance.
// A command that fails sets err.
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
	default:
		v.full = false // Redis checks only a script's first write
	}
	return v.err == nil
}

// integer parses an argument as Redis commands do.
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

// hashToWrite returns the hash under a key, and creates it if needed. It returns nil if the node
// refuses the write.
func (v *view) hashToWrite(key string) *entry {
	if !v.mayWrite(true) {
		return nil
	}
	e := v.hashOf(key)
	if e == nil && v.err == nil {
		e = &entry{hash: make(map[string]string), expiresMS: noExpiry}
		v.entries[key] = e
	}
	return e
}
