package nodetest

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum"
)

// Keys are the keys of a lock, the channel of a client that waits for it, and the list of jobs.
type Keys struct{ Lock, Register, Node, Queue, Channel, Jobs string }

// KeysOf makes the keys of a name as the engine does.
func KeysOf(prefix, name string) Keys {
	return Keys{Lock: prefix + name, Register: prefix + "ql:h:" + name,
		Node: prefix + "ql:node", Queue: prefix + "ql:free:" + name,
		Channel: prefix + "ql:free:ql:ear of " + name, Jobs: prefix + "ql:jobs"}
}

// Acquire has the keys and arguments of acquire.lua.
type Acquire struct {
	Keys      Keys
	Token     string
	TTL       time.Duration
	Proposed  uint64
	Allowance time.Duration // how far Proposed may be ahead of the node's clock
	FloorAge  time.Duration // how far the least token is behind the node's clock
	Life      time.Duration // the register's life
	Identity  string        // "": the guard is off, or the batch fills it in
	MaxTTL    time.Duration // that of the client
	Largest   time.Duration // the largest MaxTTL that the client has seen on any node
	Leave     string        // of a claim: "leave" or ""
}

// Command makes the message.
func (a Acquire) Command() *quorum.Command {
	return Command(script.Acquire, a.words()...)
}

func (a Acquire) words() []any {
	return []any{a.Keys.Lock, a.Keys.Register, a.Keys.Node, a.Token,
		a.Proposed, a.TTL.Milliseconds(), a.Allowance.Microseconds(), a.FloorAge.Microseconds(),
		a.Life.Milliseconds(), a.Identity, a.MaxTTL.Milliseconds(), a.Largest.Milliseconds()}
}

// Await makes the message of await.lua for a client that has waited on the channel since then, in
// us. gone is its last argument: the end of the channel of a client that did not come, "*" or "".
func Await(a Acquire, channel string, since int64, gone string) *quorum.Command {
	words := slices.Insert(a.words(), 3, any(a.Keys.Queue))
	return Command(script.Await, append(words, channel, since, time.Minute.Milliseconds(), gone)...)
}

// A Memory is what INFO says of a node's memory.
type Memory struct {
	Identity string
	Former   string // that of its primary, when it was a replica
	Replicas string // how many are there; "": not counted
}

// floorAge is how far a node's least fencing token is behind its clock.
const floorAge = time.Hour

// Admit makes the message of admit.lua.
func Admit(keys Keys, maxTTL, lag time.Duration, mode string, m Memory) *quorum.Command {
	return Command(script.Admit, keys.Node, maxTTL.Milliseconds(), lag.Milliseconds(), mode,
		m.Identity, m.Former, m.Replicas, floorAge.Microseconds())
}

// Extend makes the message of extend.lua. With a life of zero it leaves the register as it is.
func Extend(keys Keys, token string, ttl, life time.Duration) *quorum.Command {
	return Command(script.Extend, keys.Lock, keys.Register, token,
		ttl.Milliseconds(), life.Milliseconds())
}

// Raise makes the message of raise.lua.
func Raise(keys Keys, token string, fencing uint64, life time.Duration) *quorum.Command {
	return Command(script.Raise, keys.Lock, keys.Register, token, fencing, life.Milliseconds())
}

// Release makes the message of release.lua. The key stays for keep, which is usually zero.
func Release(keys Keys, token string, keep time.Duration) *quorum.Command {
	return Command(script.Release, keys.Lock, keys.Queue, token, keep.Milliseconds(), "")
}

// GiveBack is like Release, but the node calls nobody.
func GiveBack(keys Keys, token string) *quorum.Command {
	return Command(script.Release, keys.Lock, keys.Queue, token, 0, "silent")
}

// Swap makes the message of swap.lua. The client's MaxTTL is the TTL.
func Swap(keys Keys, from, to string, ttl, life time.Duration) *quorum.Command {
	return Command(script.Swap, keys.Lock, keys.Register, keys.Node, from, to,
		ttl.Milliseconds(), life.Milliseconds(), ttl.Milliseconds())
}

// Inspect makes the message of inspect.lua.
func Inspect(keys Keys) *quorum.Command {
	return Command(script.Inspect, keys.Lock, keys.Register)
}

// Claim makes the message of claim.lua for the tick at this instant, in ms.
func Claim(a Acquire, tick int64) *quorum.Command {
	return Command(script.Claim, append(a.words(), tick, a.Leave)...)
}

// Commit makes the message of commit.lua, to run the tick at this instant, in ms. Ticks without a
// mark count as passed over if they are later than half of that instant.
func Commit(
	keys Keys, token string, tick int64, fencing uint64, grace, life time.Duration,
) *quorum.Command {
	return Command(script.Commit, keys.Lock, keys.Register, token, fencing, tick, "run",
		grace.Milliseconds(), life.Milliseconds(), tick/2)
}

// Note makes the message of note.lua for a job whose name is that of the lock. With a tick of zero
// the job is only announced.
func Note(
	keys Keys, tick int64, c script.Course, p script.Plan, life time.Duration,
) *quorum.Command {
	words := []any{keys.Register, keys.Jobs, "", "", p.String(), keys.Lock, 0, life.Milliseconds()}
	if tick != 0 {
		words[2], words[3] = tick, c.String()
	}
	return Command(script.Note, words...)
}

// Refresh makes the message of note.lua that announces a job only where its schedule differs. The
// replica started at a time in ms.
func Refresh(keys Keys, p script.Plan, started int64, life time.Duration) *quorum.Command {
	return Command(script.Note, keys.Register, keys.Jobs, "?", "", p.String(), keys.Lock, started,
		life.Milliseconds())
}

// Ticks makes the message of ticks.lua for the newest ticks and those at instants, in ms. The key
// of the lock stands for the run lock.
func Ticks(keys Keys, newest int, at ...int64) *quorum.Command {
	return ticksWith(keys, newest, strings.Trim(fmt.Sprint(at), "[]"))
}

// ticksWith is Ticks with any second argument. The job's register stands for that of the run lock.
func ticksWith(keys Keys, newest int, further string) *quorum.Command {
	return Command(script.Ticks, keys.Lock, keys.Register, keys.Node, keys.Register, newest, further)
}

// Jobs makes the message of jobs.lua.
func Jobs(keys Keys) *quorum.Command { return Command(script.Jobs, keys.Jobs) }

// Confirm makes the message of confirm.lua; the leader's clock reading is in ms.
func Confirm(keys Keys, token string, reading int64, guard, life time.Duration) *quorum.Command {
	return Command(script.Confirm, keys.Lock, keys.Register, token, reading,
		guard.Milliseconds(), life.Milliseconds())
}

// Command makes a message of any script: its keys, then its arguments.
func Command(s *script.Script, words ...any) *quorum.Command {
	c := &quorum.Command{Script: s, Own: words}
	if m := s.Many; m != nil {
		own := words[s.Keys:][:m.OwnArgs]
		c.Own = slices.Concat(words[:m.OwnKeys], own)
		c.Common = &quorum.Common{Keys: words[m.OwnKeys:s.Keys], Args: words[s.Keys+m.OwnArgs:]}
	}
	if len(words) > 0 {
		c.Key = fmt.Sprint(words[0])
	}
	return c
}
