package nodetest

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// timeout is how long to wait for something that should happen at once.
const timeout = time.Minute

// week is the TTL that the engine requests for a fencing counter.
const week = 7 * 24 * time.Hour

// A fixture sends commands about one unique lock name to a node, and fails the test if a reply is
// wrong.
type fixture struct {
	*testing.T
	Subject
	keys         Keys
	began        time.Time        // no key of the test is older
	spares       bool             // the scripts run as on a server that may evict keys
	waitingSince map[string]int64 // when each channel joined the wait queue
}

func newFixture(t *testing.T, s Subject) *fixture {
	t.Helper()
	return &fixture{T: t, Subject: s, keys: KeysOf(rand.Text()+":", "job"), began: time.Now()}
}

// named returns a fixture for another name with the same prefix.
func (f *fixture) named(name string) *fixture {
	prefix := strings.TrimSuffix(f.keys.Node, "ql:node")
	return &fixture{T: f.T, Subject: f.Subject, keys: KeysOf(prefix, name), began: f.began,
		spares: f.spares}
}

// exec sends commands as one batch.
func (f *fixture) exec(commands ...*script.Command) *redisnode.Batch {
	f.Helper()
	batch := &redisnode.Batch{}
	for _, c := range commands {
		batch.Calls = append(batch.Calls, redisnode.Call{Command: c})
	}
	f.execBatch(batch)
	return batch
}

func (f *fixture) execBatch(batch *redisnode.Batch) {
	f.Helper()
	ctx, cancel := context.WithTimeout(f.Context(), timeout)
	defer cancel()
	if f.spares {
		batch.Spares = f.keys.Node
	}
	if err := f.Node.Exec(ctx, batch); err != nil {
		f.Fatalf("Exec: %v", err)
	}
}

// text sends one command, which must not fail, and returns the reply.
func (f *fixture) text(c *script.Command) string {
	f.Helper()
	call := f.exec(c).Calls[0]
	if call.Err != nil {
		f.Fatalf("%s: %v", c.Script.Name, call.Err)
	}
	return call.Reply
}

// wantError sends a command that must get an error reply containing this text.
func (f *fixture) wantError(c *script.Command, what string) {
	f.Helper()
	call := f.exec(c).Calls[0]
	if call.Err == nil || !strings.Contains(call.Err.Error(), what) {
		f.Errorf("%s: got reply %q, error %v; want an error containing %q",
			c.Script.Name, call.Reply, call.Err, what)
	}
	if call.Reply != "" {
		f.Errorf("%s: got reply %q together with an error", c.Script.Name, call.Reply)
	}
}

// request returns an acquire with the usual arguments.
func (f *fixture) request(token string) Acquire {
	return Acquire{Keys: f.keys, Token: token, TTL: 40 * time.Second, Proposed: proposal(),
		Allowance: 5 * time.Second, FloorAge: week / 2, CounterTTL: week, MaxTTL: 10 * time.Second}
}

// proposal returns a fencing token as the engine proposes it.
func proposal() uint64 { return uint64(time.Now().UnixMicro()) }

// A parser parses the replies of a script.
type parser func(text string) (script.Reply, error)

// acquire sends an acquire. The reply must start with this letter.
func (f *fixture) acquire(req Acquire, letter byte) script.Reply {
	f.Helper()
	return f.parsed(req.Command(), script.ParseAcquire, letter)
}

func (f *fixture) extend(token string, ttl, counterTTL time.Duration, letter byte) script.Reply {
	f.Helper()
	return f.parsed(Extend(f.keys, token, ttl, counterTTL), script.ParseExtend, letter)
}

func (f *fixture) raise(token string, fencing uint64, letter byte) script.Reply {
	f.Helper()
	return f.parsed(Raise(f.keys, token, fencing, week), script.ParseRelease, letter)
}

func (f *fixture) release(token string, letter byte) script.Reply {
	f.Helper()
	return f.parsed(Release(f.keys, token, 0), script.ParseRelease, letter)
}

func (f *fixture) swap(from, to string, ttl time.Duration, letter byte) script.Reply {
	f.Helper()
	return f.parsed(Swap(f.keys, from, to, ttl, week), script.ParseSwap, letter)
}

func (f *fixture) inspect(letter byte) script.Reply {
	f.Helper()
	return f.parsed(Inspect(f.keys), script.ParseInspect, letter)
}

func (f *fixture) parsed(c *script.Command, parse parser, letter byte) script.Reply {
	f.Helper()
	text := f.text(c)
	reply, err := parse(text)
	if err != nil {
		f.Fatalf("%s: %v", c.Script.Name, err)
	}
	if reply.Letter != letter {
		f.Fatalf("%s: got %q, want a reply that begins with %q", c.Script.Name, text, letter)
	}
	return reply
}

// wantHolder fails the test unless the lock key holds this token. "" means no key.
func (f *fixture) wantHolder(token string) {
	f.Helper()
	got, ok := f.Data.Get(f.keys.Lock)
	if ok != (token != "") || got != token {
		f.Errorf("holder: got %q (exists: %v), want %q", got, ok, token)
	}
}

// wantCounter fails the test unless the fencing counter has exactly these digits. "" means no
// counter.
func (f *fixture) wantCounter(digits string) {
	f.Helper()
	got, ok := f.Data.HGet(f.keys.Hash, "token")
	if ok != (digits != "") || got != digits {
		f.Errorf("fencing counter: got %q (exists: %v), want %q", got, ok, digits)
	}
}

// wantTTL fails the test unless the key's TTL is d, minus the time since it was set.
func (f *fixture) wantTTL(key string, d time.Duration) {
	f.Helper()
	f.wantLeft(f.Data.TTL(key), d)
}

// wantLeft fails the test unless left is what remains of a TTL that was set during the test.
func (f *fixture) wantLeft(left, ttl time.Duration) {
	f.Helper()
	const clockLag = 5 * time.Second // a busy miniredis advances its clock in steps
	if least := max(0, ttl-time.Since(f.began)-clockLag); left > ttl || left <= least {
		f.Errorf("TTL: got %v, want between %v and %v", left, least, ttl)
	}
}

// eventually calls done until it returns true.
func (f *fixture) eventually(what string, done func() bool) {
	f.Helper()
	deadline := time.After(timeout)
	for !done() {
		select {
		case <-time.After(2 * time.Millisecond):
		case <-deadline:
			f.Fatalf("not within %v: %s", timeout, what)
		}
	}
}

// micros returns a node's time in the unit of fencing tokens.
func micros(d time.Duration) uint64 { return uint64(d.Microseconds()) }

func digits(n uint64) string { return fmt.Sprint(n) }
