// Package script holds the Lua scripts that run inside Redis, and parses their replies.
//
// Each script is a file of its own. The comment at its head is the reference for its keys,
// arguments and replies. Scripts are sent by EVALSHA, and by EVAL if a node answers NOSCRIPT. They
// have no `#!lua` line, because a server at maxmemory refuses scripts that have one, even if all
// they do is free a key. A reply is one short string, and all nodes share the arguments. With
// go-redis that costs about two allocations a command; an array, and arguments for each node, would
// cost fifteen.
//
// In reading order: larger.lua, node.lua, acquire.lua, await.lua, extend.lua, raise.lua,
// release.lua, swap.lua, inspect.lua, admit.lua; claim.lua, open.lua, drop.lua, commit.lua,
// note.lua, ticks.lua, jobs.lua, confirm.lua; writable.lua; many.go, reply.go, mark.go,
// course.go.
package script

import (
	"crypto/sha1"
	_ "embed"
	"encoding/hex"
)

// A Script is one text that Redis can run.
type Script struct {
	Name string // what it does; two scripts can have the same name
	Text string
	SHA  string // of Text, in hexadecimal, as EVALSHA wants it
	Keys int    // how many keys it takes
	Arg  any    // SHA as an argument for go-redis, converted once

	Timed bool // its replies have the node's time after the letter, at least those that say + or =
	Held  bool // what it does rests on a key that the node has kept

	// Many does the same for many locks in one call; nil: there is no such script. In a busy batch
	// it saves the node most of its work, because that is to set a script up, not to run it.
	Many *Many
}

//go:embed larger.lua
var largerText string

//go:embed node.lua
var nodeText string

//go:embed acquire.lua
var acquireText string

//go:embed await.lua
var awaitText string

//go:embed extend.lua
var extendText string

//go:embed raise.lua
var raiseText string

//go:embed release.lua
var releaseText string

//go:embed admit.lua
var admitText string

//go:embed inspect.lua
var inspectText string

//go:embed swap.lua
var swapText string

//go:embed claim.lua
var claimText string

//go:embed open.lua
var openText string

//go:embed drop.lua
var dropText string

//go:embed commit.lua
var commitText string

//go:embed note.lua
var noteText string

//go:embed ticks.lua
var ticksText string

//go:embed jobs.lua
var jobsText string

//go:embed confirm.lua
var confirmText string

//go:embed writable.lua
var writableText string

// Writable finds out whether a node takes writes.
var Writable = newScript("writable", writableText, 1)

// The scripts of ticks and of leaders. A claim contains an acquire, and so its text.
var (
	Claim = timed(bundled("claim", largerText+nodeText+acquireText+claimText,
		shape{keys: 3, args: 11, ownKeys: 2, ownArgs: 2}))
	Commit = held(bundled("commit", openText+dropText+commitText,
		shape{keys: 2, args: 7, ownKeys: 2, ownArgs: 2}))
	Note    = bundled("note", openText+dropText+noteText, shape{keys: 2, args: 6, ownKeys: 1, ownArgs: 5})
	Ticks   = timed(newScript("ticks", openText+ticksText, 4))
	Jobs    = timed(newScript("jobs", jobsText, 1))
	Confirm = held(timed(newScript("confirm", confirmText, 2)))
)

// The scripts of a lock, and Admit, which is about a node.
var (
	Acquire = timed(bundled("acquire", largerText+nodeText+acquireText,
		shape{keys: 3, args: 9, ownKeys: 2, ownArgs: 2}))
	Await  = timed(newScript("acquire", largerText+nodeText+acquireText+awaitText, 4))
	Extend = held(timed(bundled("extend", extendText,
		shape{keys: 2, args: 3, ownKeys: 2, ownArgs: 1})))
	Raise   = held(newScript("raise", raiseText, 2))
	Release = bundled("release", releaseText, shape{keys: 2, args: 3, ownKeys: 2, ownArgs: 1})
	Swap    = held(timed(newScript("swap", largerText+swapText, 3)))
	Inspect = timed(newScript("inspect", inspectText, 2))
	Admit   = timed(newScript("admit", largerText+admitText, 1))
)

func newScript(name, text string, keys int) *Script {
	sum := sha1.Sum([]byte(text))
	sha := hex.EncodeToString(sum[:])
	return &Script{Name: name, Text: text, SHA: sha, Keys: keys, Arg: sha}
}

func timed(s *Script) *Script {
	s.Timed = true
	return s
}

func held(s *Script) *Script {
	s.Held = true
	return s
}
