package goredis

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// A message is one Redis command. It carries one call of a batch, or several calls that run the
// same script on different locks.
type message struct {
	script *script.Script // the script for a single call
	calls  []int          // indexes into the batch
	form   scriptForm

	singleCmd redis.StringCmd // receives the reply if there is one call
	manyCmd   redis.StringSliceCmd
	watch     retryWatch // wraps the command of a release to a user's client
}

// A scriptForm says how a message sends its script. Each NOSCRIPT reply selects the next form.
type scriptForm uint8

const (
	hashOnly   scriptForm = iota
	textOnce              // the text, unless an earlier message in the pipeline has it
	textAlways            // because that earlier message may have failed
)

// A retryWatch is a command that notices when go-redis sends it again. go-redis must call NoRetry
// before every retry, and calls it for a pipeline only then. Forbidding the retry instead would
// take the user's retries from all other commands in the pipeline.
type retryWatch struct {
	redis.Cmder
	retried bool
}

// NoRetry allows the retry.
func (w *retryWatch) NoRetry() bool {
	w.retried = true
	return false
}

// isMany reports whether the message carries more than one call.
func (m *message) isMany() bool { return len(m.calls) > 1 }

// keepsSpares reports whether the message runs the script's text for a server that may evict keys.
func (m *message) keepsSpares(batch *redisnode.Batch) bool {
	return batch.Spares != nil && m.script.WithSpares != nil
}

// wireScript returns the script that the message runs.
func (m *message) wireScript(batch *redisnode.Batch) *script.Script {
	s := m.script
	if m.isMany() {
		s = &s.Many.Script
	}
	if m.keepsSpares(batch) {
		return s.WithSpares
	}
	return s
}

// A wireBuffer holds the messages and arguments of one batch. It can be reused, because go-redis
// keeps no reference to them after a call.
type wireBuffer struct {
	messages    []*message
	args        []any
	commands    []redis.Cmder // of this pipeline
	sentScripts []string      // SHAs of the scripts whose text is in this pipeline

	keys map[string]bool // ordering keys of the messages; true if the key's calls commute

	retained bool // a hook may retain the commands, so they share no memory that is reused
}

var wireBuffers = sync.Pool{New: func() any { return &wireBuffer{keys: make(map[string]bool)} }}

// wireBufferFor returns a buffer for a batch to n. Only a user's client has hooks.
func wireBufferFor(n *RedisNode) *wireBuffer {
	w := wireBuffers.Get().(*wireBuffer)
	w.retained = n.pool == nil
	return w
}

// Buffers that have outgrown these limits are not reused.
const (
	maxPooledMessages = 64
	maxPooledArgs     = 1 << 14
)

// free empties the buffer and returns it to the pool, if it can be reused.
func (w *wireBuffer) free() {
	if cap(w.messages) > maxPooledMessages || cap(w.args) > maxPooledArgs {
		return
	}
	if w.retained {
		clear(w.messages[:cap(w.messages)])
	}
	for _, m := range w.messages[:cap(w.messages)] {
		if m != nil {
			*m = message{calls: m.calls[:0]}
		}
	}
	clear(w.args[:cap(w.args)])
	clear(w.commands[:cap(w.commands)])
	clear(w.keys)
	w.messages = w.messages[:0]
	w.args = w.args[:0]
	w.sentScripts = w.sentScripts[:0]
	wireBuffers.Put(w)
}

// add appends an empty message for the script.
func (w *wireBuffer) add(s *script.Script) *message {
	n := len(w.messages)
	if n < cap(w.messages) {
		w.messages = w.messages[:n+1]
	} else {
		w.messages = append(w.messages, nil)
	}
	if w.messages[n] == nil || w.retained {
		w.messages[n] = new(message)
	}
	m := w.messages[n]
	m.script = s
	m.calls = m.calls[:0]
	m.form = hashOnly
	return m
}

// pack builds messages from the batch's calls, starting at index from. It stops at the first call
// whose key an earlier call also uses, and returns that call's index. Such a call must wait until
// the earlier messages have been answered, including any retries. Calls with different keys may run
// in any order, and so may unordered commands and neighbors that commute.
func (w *wireBuffer) pack(batch *redisnode.Batch, from int) int {
	clear(w.keys)
	for i := from; i < len(batch.Calls); i++ {
		c := &batch.Calls[i]
		if !batch.Distinct && !c.Command.Script.Unordered {
			commutes := c.Command.Script.Commutes()
			if all, used := w.keys[c.Command.Key]; used && !(all && commutes) {
				return i
			}
			w.keys[c.Command.Key] = commutes
		}
		m := w.findMessage(batch, c)
		if m == nil {
			m = w.add(c.Command.Script)
		}
		m.calls = append(m.calls, i)
	}
	return len(batch.Calls)
}

// findMessage returns a message that the call can join, or nil.
func (w *wireBuffer) findMessage(batch *redisnode.Batch, c *redisnode.Call) *message {
	if c.Command.Script.Many == nil {
		return nil
	}
	for _, m := range slices.Backward(w.messages) {
		if m.script != c.Command.Script || len(m.calls) >= script.MaxMany {
			continue
		}
		first := &batch.Calls[m.calls[0]]
		if first.Guarded == c.Guarded && c.Command.SharesWith(first.Command) {
			return m
		}
	}
	return nil
}

// keyCounts caches key counts as command arguments, to save an allocation per message.
var keyCounts = func() (all [script.MaxKeys + 1]any) {
	for i := range all {
		all[i] = strconv.Itoa(i)
	}
	return all
}()

// write builds the go-redis command for a message.
func (w *wireBuffer) write(ctx context.Context, batch *redisnode.Batch, m *message) redis.Cmder {
	first := &batch.Calls[m.calls[0]]
	start := len(w.args)
	keys := w.fill(batch, m)
	args := w.args[start:len(w.args):len(w.args)]
	if first.Guarded && batch.Identity != "" {
		args[scriptArgs+keys+identityArg] = batch.Identity
	}
	if w.retained {
		values := make([]any, len(args))
		for i, arg := range args {
			values[i] = script.Deref(arg)
		}
		args = values
	}
	// Only the first message that needs the script text carries it. Redis runs a pipeline in order,
	// so later messages find the script in the cache.
	sent := m.wireScript(batch)
	firstToNeedText := m.form == textOnce && !slices.Contains(w.sentScripts, sent.SHA)
	if m.form == textAlways || firstToNeedText {
		w.sentScripts = append(w.sentScripts, sent.SHA)
		args = append([]any{"eval", sent.Text}, args[2:]...)
	}
	var cmd redis.Cmder
	if m.isMany() {
		m.manyCmd = *redis.NewStringSliceCmd(ctx, args...)
		cmd = &m.manyCmd
	} else {
		m.singleCmd = *redis.NewStringCmd(ctx, args...)
		cmd = &m.singleCmd
	}
	if w.retained && m.script == script.Release { // only a user's client retries
		m.watch = retryWatch{Cmder: cmd}
		cmd = &m.watch
	}
	return cmd
}

// scriptArgs is the number of command arguments that precede the keys.
const scriptArgs = 3

// fill appends the message's arguments, and returns how many of them are keys.
func (w *wireBuffer) fill(batch *redisnode.Batch, m *message) (keys int) {
	first, others := batch.Calls[m.calls[0]].Command.Parts(), m.calls[1:]
	keys, ownKeys := m.script.Keys, len(first.OwnKeys)
	keys += len(others) * ownKeys
	if m.keepsSpares(batch) {
		keys++
	}
	w.args = append(w.args, "evalsha", m.wireScript(batch).Arg, keyCounts[keys])
	w.args = append(append(w.args, first.OwnKeys...), first.CommonKeys...)
	for _, i := range others {
		w.args = append(w.args, batch.Calls[i].Command.Own[:ownKeys]...)
	}
	if m.keepsSpares(batch) {
		w.args = append(w.args, batch.Spares)
	}
	w.args = append(append(w.args, first.OwnArgs...), first.CommonArgs...)
	for _, i := range others {
		w.args = append(w.args, batch.Calls[i].Command.Own[ownKeys:]...)
	}
	return keys
}

// read stores the message's reply in the batch. It returns an error only if the connection failed.
func (m *message) read(batch *redisnode.Batch) error {
	if m.isRepeatedRelease() {
		for _, i := range m.calls {
			batch.Calls[i].Repeated = true
		}
	}
	if m.isMany() {
		return m.readMany(batch)
	}
	return m.readSingle(&batch.Calls[m.calls[0]])
}

// isRepeatedRelease reports whether the node may run the message's releases twice. A release of
// many locks that fails may have released some, and all are then sent again.
func (m *message) isRepeatedRelease() bool {
	if m.watch.retried {
		return true
	}
	releasesMany := m.script == script.Release && m.isMany()
	return releasesMany && m.manyCmd.Err() != nil && !isNoScript(m.manyCmd.Err())
}

func (m *message) readSingle(call *redisnode.Call) error {
	call.Reply, call.Err = m.singleCmd.Result()
	if errors.Is(call.Err, redis.Nil) {
		call.Err = errors.New("answered nonsense: nil")
		return nil
	}
	return connectionError(call.Err)
}

// readMany gives each call the reply that it would have got alone. The first element of the node's
// reply is the part that all calls share, and belongs after the first letter of each.
func (m *message) readMany(batch *redisnode.Batch) error {
	replies, err := m.manyCmd.Result()
	if connectionError(err) != nil {
		return err
	}
	if err == nil && len(replies) != len(m.calls)+1 {
		err = errReplyCount
	}
	var done string // the most common reply, built once
	for k, i := range m.calls {
		call := &batch.Calls[i]
		call.Reply = ""
		call.Err = err
		if err != nil || replies[k+1] == "" {
			continue
		}
		letter, rest := replies[k+1][:1], replies[k+1][1:]
		if rest != "" || letter[0] != script.Done {
			call.Reply = letter + replies[0] + rest
			continue
		}
		if done == "" {
			done = letter + replies[0]
		}
		call.Reply = done
	}
	return nil
}

// errReplyCount reports that a node did not return one reply per lock.
var errReplyCount = errors.New("answered nonsense: expected one reply per lock")

// connectionError returns err, or nil if err is only an error reply from the node.
func connectionError(err error) error {
	if err == nil || redisnode.IsErrorReply(err) {
		return nil
	}
	return err
}

// prepareRetries keeps only the messages that must be sent again. A message that got NOSCRIPT now
// carries the script text. A failed message for many locks is split into single calls, because the
// error may concern only one lock. Retries terminate, because each one adds the text or is smaller.
func (w *wireBuffer) prepareRetries(batch *redisnode.Batch) {
	var retrySingly []int
	kept := 0
	for k := range w.messages {
		m := w.messages[k]
		if m.form != textAlways && isNoScript(batch.Calls[m.calls[0]].Err) {
			m.form++
			w.messages[k] = w.messages[kept]
			w.messages[kept] = m
			if w.retained {
				w.messages[kept] = &message{script: m.script, calls: m.calls, form: m.form}
			}
			kept++
			continue
		}
		for _, i := range m.calls {
			if c := &batch.Calls[i]; m.isMany() && (c.Err != nil || c.Reply == "") {
				retrySingly = append(retrySingly, i)
			}
		}
	}
	w.messages = w.messages[:kept]
	w.sentScripts = w.sentScripts[:0]
	for _, i := range retrySingly {
		m := w.add(batch.Calls[i].Command.Script)
		m.calls = append(m.calls, i)
		m.form = textOnce
	}
}

// identityArg is the index of the dataset identity among the arguments of an acquire. The value
// differs per node, so it is filled in from the batch.
const identityArg = 6

func isNoScript(err error) bool {
	return err != nil && strings.HasPrefix(err.Error(), "NOSCRIPT")
}
