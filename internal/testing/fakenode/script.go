package fakenode

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/internal/script"
)

// scripts maps each Lua script to its Go implementation. Each function runs the same commands in
// the same order as its script, and counts keys and arguments from 1.
var scripts = map[*script.Script]func(*run) string{
	script.Acquire: acquire,
	script.Await:   await,
	script.Extend:  extend,
	script.Raise:   raise,
	script.Release: release,
	script.Swap:    swap,
	script.Inspect: inspect,
	script.Admit:   admit,
	script.Claim:   claim,
	script.Commit:  commit,
	script.Confirm: confirm,
	script.Note:    note,
	script.Ticks:   ticks,
	script.Jobs:    jobPage,
	script.Lists:   lists,

	script.ControlRecords: control,
	script.Writable:       writable,
	script.FindKeys:       findKeys,
}

func writable(r *run) string {
	r.mayWrite(true)
	return "+"
}

// A call is a command as it is sent.
type call struct {
	script *script.Script
	args   []string // keys first
}

// identityArg is the index of the replication ID among the arguments of acquire.
const identityArg = 6

// newCall copies a command when it is sent, and fills in the replication ID if there is one.
func newCall(c *redisnode.Command, identity string) call {
	args := c.Words()
	if at := c.Script.Keys + identityArg; identity != "" && at < len(args) {
		args[at] = identity
	}
	return call{script: c.Script, args: args}
}

// A run is one execution of a script. As in Lua, a failed command ends the script: err is set, and
// later commands do nothing. Earlier writes are not rolled back.
type run struct {
	call
	view
	node      *Node // with its mu held
	published []publication
}

type publication struct{ channel, payload string }

// run executes a call. Called with n.mu held.
func (n *Node) run(c call) (reply, []publication) {
	name := c.script.Name
	n.counts[name]++
	if err := n.refusals.of(name); err != nil {
		return reply{err: err}, nil
	}
	body := scripts[c.script]
	if body == nil {
		return reply{err: replyError("NOSCRIPT No matching script. Please use EVAL.")}, nil
	}
	r := &run{call: c, view: n.view(), node: n}
	text := body(r)
	if r.err != nil {
		where := fmt.Sprintf(" script: %s, on @user_script:1.", c.script.SHA)
		return reply{err: replyError(r.err.Error() + where)}, r.published
	}
	return reply{text: text}, r.published
}

func (r *run) key(i int) string { return r.word(i - 1) }
func (r *run) arg(i int) string { return r.word(r.script.Keys + i - 1) }

// word returns a key or an argument. If a test left it out, the script fails, as it does in Lua.
func (r *run) word(i int) string {
	if i < 0 || i >= len(r.args) {
		r.fail("ERR Lua redis lib command arguments must be strings or integers")
		return ""
	}
	return r.args[i]
}

// time returns the answer to TIME as text.
func (r *run) time() string {
	return strconv.FormatInt(r.now/1e6, 10) + " " + strconv.FormatInt(r.now%1e6, 10)
}

// number implements Lua's tonumber. A text that is not a number fails the script.
func (r *run) number(text string) float64 {
	// Nearly all are integers, and ParseFloat needs a kilobyte more stack.
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return float64(n)
	}
	f, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	if err != nil {
		r.fail("ERR user_script:1: attempt to perform arithmetic on a nil value")
	}
	return f
}

// wireNumber converts a number to text as Lua does for the argument of a command. It is exact up to
// 17 digits.
func wireNumber(f float64) string {
	if f == math.Trunc(f) && math.Abs(f) < 1e17 {
		return strconv.FormatInt(int64(f), 10)
	}
	return strconv.FormatFloat(f, 'g', 17, 64)
}

// publish sends a message to the subscribers of a channel when the script has ended. It returns how
// many there are.
func (r *run) publish(channel, payload string) int {
	if r.err != nil {
		return 0
	}
	r.published = append(r.published, publication{channel, payload})
	return r.node.subscribers(channel)
}
