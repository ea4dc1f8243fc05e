package script

import (
	"crypto/fips140"
	"crypto/sha1"
	_ "embed"
	"encoding/hex"
	"strings"
)

// MaxKeys is the maximum number of keys in one call of a script.
const MaxKeys = 500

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
	MayWait   bool // under load, a node that the majority does not need may get it a little later

	// For a command that is resent in the background until the node confirms it.
	Parse         func(reply string) (Reply, error) // nil means ParseRelease
	OncePerServer bool                              // give up if it reaches another node's server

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

// ReadText is a fragment that the scripts of jobs use too.
//
//go:embed read.lua
var ReadText string

//go:embed admit.lua
var admitText string

//go:embed inspect.lua
var inspectText string

//go:embed swap.lua
var swapText string

//go:embed writable.lua
var writableText string

// AcquireText defines the function acquire, on which await.lua and the claim of a tick build.
var AcquireText = maxTTLText + nodeText + acquireText

// Writable checks whether a node would accept a lock.
var Writable = New("writable", writableText, 2)

// DeniesOnlyOtherCommands reports whether an error reply to Writable says that the node votes, but
// denies a command that releases or ticks need.
func DeniesOnlyOtherCommands(reply string) bool {
	return strings.HasSuffix(reply, ", although it can take a free lock")
}

// The scripts for locks, and Admit, which runs the restart guard's handshake.
var (
	Acquire = NewWithMany("acquire", AcquireText,
		Shape{Keys: 3, Args: 9, OwnKeys: 2, OwnArgs: 2}, Timed, UsesSpares, MayWait)
	Await  = New("acquire", AcquireText+awaitText, 4, Timed, UsesSpares, MayWait)
	Extend = NewWithMany("extend", extendText,
		Shape{Keys: 2, Args: 3, OwnKeys: 2, OwnArgs: 1}, Timed, NeedsKey, UsesSpares, MayWait)
	Raise   = New("raise", raiseText, 2, NeedsKey, UsesSpares)
	Release = NewWithMany("release", notifyText+releaseText,
		Shape{Keys: 2, Args: 3, OwnKeys: 2, OwnArgs: 1}, UsesSpares, MayWait)
	Leave = New("leave", notifyText+leaveText, 2)
	Swap  = New("swap", maxTTLText+nodeText+swapText, 3,
		Timed, NeedsKey, UsesSpares, ParsedBy(ParseSwap))
	Inspect = New("inspect", inspectText, 2, Timed, UsesSpares, MayWait)
	Admit   = New("admit", maxTTLText+ReadText+admitText, 1, Timed)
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

// New returns the script with the given text and number of keys.
func New(name, text string, keys int, traits ...Trait) *Script {
	sha := SHA1(text)
	return (&Script{Name: name, Text: text, SHA: sha, Keys: keys, Arg: sha}).with(traits)
}

// A Trait sets a property of a new Script.
type Trait func(*Script)

// These traits set the fields of the same names. See also UsesSpares.
var (
	Timed         Trait = func(s *Script) { s.Timed = true }
	NeedsKey      Trait = func(s *Script) { s.NeedsKey = true }
	Unordered     Trait = func(s *Script) { s.Unordered = true }
	MayWait       Trait = func(s *Script) { s.MayWait = true }
	OncePerServer Trait = func(s *Script) { s.OncePerServer = true }
)

// ParsedBy returns the trait that sets Script.Parse.
func ParsedBy(parse func(string) (Reply, error)) Trait {
	return func(s *Script) { s.Parse = parse }
}

func (s *Script) with(traits []Trait) *Script {
	for _, set := range traits {
		set(s)
	}
	return s
}
