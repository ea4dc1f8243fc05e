package fakenode

import "maps"

// hooks are functions of a test that are called between commands.
type hooks struct {
	before func(script string, args []string)
	after  func(Executed)
}

// Executed is a command with its answer, which may still get lost.
type Executed struct {
	Node   *Node
	Script string
	Args   []string // keys first
	Reply  string
	Err    error
}

// OnExec makes the node call f before each command, on the goroutine that executes it. The node
// does nothing else meanwhile. f may call all methods of this node and of others, but must not wait
// for an answer of this node. If it restarts the node, the rest of the batch is lost. A nil f
// removes the hook.
func (n *Node) OnExec(f func(script string, args []string)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.hooks.before = f
}

// OnExecuted makes the node call f after each command, in the same way.
func (n *Node) OnExecuted(f func(Executed)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.hooks.after = f
}

// Counts returns how many commands of each script the node has got, including those that it
// refused. INFO and PING are counted as "info" and "ping".
func (n *Node) Counts() map[string]int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return maps.Clone(n.counts)
}

// Count returns one of the Counts.
func (n *Node) Count(script string) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.counts[script]
}

// Refuse makes the node answer commands with this error, such as "NOAUTH Authentication required.".
// It does so for the named scripts, "info" and "ping", or for all commands if none is named. An
// empty text ends that for the named ones, or for all.
func (n *Node) Refuse(text string, scripts ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(scripts) == 0 {
		n.refusals = refusals{all: text}
		return
	}
	only := maps.Clone(n.refusals.only)
	if only == nil {
		only = make(map[string]string)
	}
	for _, name := range scripts {
		only[name] = text
	}
	n.refusals.only = only
}

// refusals are the errors that commands are answered with.
type refusals struct {
	all  string
	only map[string]string // by script
}

func (r refusals) of(script string) error {
	text := r.all
	if text == "" {
		text = r.only[script]
	}
	if text == "" {
		return nil
	}
	return replyError(text)
}

func (n *Node) before(c call) {
	n.mu.Lock()
	f := n.hooks.before
	n.mu.Unlock()
	if f != nil {
		f(c.script.Name, c.args)
	}
}

func (n *Node) after(c call, r reply) {
	n.mu.Lock()
	f := n.hooks.after
	n.mu.Unlock()
	if f != nil {
		f(Executed{Node: n, Script: c.script.Name, Args: c.args, Reply: r.text, Err: r.err})
	}
}
