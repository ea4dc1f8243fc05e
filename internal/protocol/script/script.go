package script

import (
	"crypto/fips140"
	"crypto/sha1"
	_ "embed"
	"encoding/hex"
)

// A Script is a Lua script that Redis can run.
type Script struct {
	Name string // the operation; two scripts can have the same name
	Text string
	SHA  string // hexadecimal SHA-1 of Text, for EVALSHA
	Keys int    // the number of keys
	Arg  any    // SHA as an argument for go-redis, converted once

	Timed     bool // the node's time follows the letter, at least in + and = replies
	NeedsKey  bool // it acts on a lock key that the node already has
	Unordered bool // its calls need no order, so many about one key share a round trip

	// Many is the variant for many locks in one call, or nil. In a large batch it saves the node
	// most of its work, because starting a script costs more than running it.
	Many *Many

	// WithSpares has the text for a server that may evict keys, or is nil if the script needs none.
	// That text takes ql:node after all other keys; see spare.lua.
	WithSpares *Script
}

//go:embed maxttl.lua
var maxTTLText string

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

//go:embed notify.lua
var notifyText string

//go:embed leave.lua
var leaveText string

//go:embed read.lua
var readText string

//go:embed admit.lua
var admitText string

//go:embed inspect.lua
var inspectText string

//go:embed swap.lua
var swapText string

//go:embed marks.lua
var marksText string

//go:embed offsets.lua
var offsetsText string

//go:embed claim.lua
var claimText string

//go:embed open.lua
var openText string

//go:embed drop.lua
var dropText string

//go:embed commit.lua
var commitText string

//go:embed ticks.lua
var ticksText string

//go:embed jobs.lua
var jobsText string

//go:embed control.lua
var controlText string

//go:embed confirm.lua
var confirmText string

//go:embed writable.lua
var writableText string

// Writable checks whether a node would accept a lock.
var Writable = newScript("writable", writableText, 2)

// ControlRecords reads and writes what operators have asked of jobs.
var ControlRecords = usesSpares(timed(newScript("control", controlText, 2)))

// The scripts for ticks and leaders. Claim includes the text of acquire.lua.
var (
	Claim = usesSpares(timed(newScriptWithMany("claim",
		maxTTLText+nodeText+acquireText+marksText+fieldsText+offsetsText+claimText,
		shape{keys: 4, args: 12, ownKeys: 2, ownArgs: 2})))
	Commit = usesSpares(needsKey(newScriptWithMany("commit",
		openText+prunedText+dropText+marksText+fieldsText+offsetsText+commitText,
		shape{keys: 3, args: 8, ownKeys: 2, ownArgs: 2})))
	Ticks = usesSpares(timed(newScript("ticks",
		openText+prunedText+marksText+briefText+ticksText, 5)))
	Jobs = timed(newScript("jobs", jobsText, 1))

	// ConfirmLease needs no order, so the calls for all jobs of a leader share a round trip.
	ConfirmLease = unordered(*usesSpares(needsKey(timed(newScript("confirm", confirmText, 2)))))
)

// The scripts for locks, and Admit, which runs the restart guard's handshake.
var (
	Acquire = usesSpares(timed(newScriptWithMany("acquire", maxTTLText+nodeText+acquireText,
		shape{keys: 3, args: 9, ownKeys: 2, ownArgs: 2})))
	Await  = usesSpares(timed(newScript("acquire", maxTTLText+nodeText+acquireText+awaitText, 4)))
	Extend = usesSpares(needsKey(timed(newScriptWithMany("extend", extendText,
		shape{keys: 2, args: 3, ownKeys: 2, ownArgs: 1}))))
	Raise   = usesSpares(needsKey(newScript("raise", raiseText, 2)))
	Release = usesSpares(newScriptWithMany("release", notifyText+releaseText,
		shape{keys: 2, args: 3, ownKeys: 2, ownArgs: 1}))
	Leave   = newScript("leave", notifyText+leaveText, 2)
	Swap    = usesSpares(needsKey(timed(newScript("swap", maxTTLText+nodeText+swapText, 3))))
	Inspect = usesSpares(timed(newScript("inspect", inspectText, 2)))
	Admit   = timed(newScript("admit", maxTTLText+readText+admitText, 1))
)

// Commutes reports whether s leaves a lock with its holder, so that adjacent calls of such scripts
// about one key may run in any order.
func (s *Script) Commutes() bool { return s == Extend || s == Inspect || s == Leave }

// SHA1 returns the digest by which Redis names a script, in hexadecimal. It protects nothing, so it
// is exempt from GODEBUG=fips140=only.
func SHA1(text string) string {
	var sum [sha1.Size]byte
	fips140.WithoutEnforcement(func() { sum = sha1.Sum([]byte(text)) })
	return hex.EncodeToString(sum[:])
}

func newScript(name, text string, keys int) *Script {
	sha := SHA1(text)
	return &Script{Name: name, Text: text, SHA: sha, Keys: keys, Arg: sha}
}

func timed(s *Script) *Script {
	s.Timed = true
	return s
}

func unordered(s Script) *Script {
	s.Unordered = true
	return &s
}

func needsKey(s *Script) *Script {
	s.NeedsKey = true
	return s
}
