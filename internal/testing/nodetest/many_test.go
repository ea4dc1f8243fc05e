package nodetest

import (
	"crypto/rand"
	"fmt"
	mrand "math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

func TestManyOnMiniredis(t *testing.T) {
	t.Parallel()
	long.Test(t)
	compareMany(t, startMiniredis(t))
}

func TestManyOnRedis(t *testing.T) {
	t.Parallel()
	long.Test(t)
	compareMany(t, startRedis(t)(t))
}

// compareMany sends random batches about many locks to a node. It sends the same calls one by one
// to a fake node, which never combines calls. Replies and data must be the same.
func compareMany(t *testing.T, s Subject) {
	t.Helper()
	const runs, steps, names = 6, 15, 150
	fake := fakenode.New("fake")
	seed := uint64(time.Now().UnixNano())
	for run := range uint64(runs) {
		began := time.Now()
		prefix := rand.Text() + ":"
		rng := mrand.New(mrand.NewPCG(seed, run))
		one := &fixture{T: t, Subject: s, keys: KeysOf(prefix, "")}
		other := &fixture{T: t, Node: fake, Data: fake, keys: one.keys}
		for i := 0; i < names; i += 10 {
			one.put(pauseOf(fmt.Sprint(i), int64(1+i)))
			other.put(pauseOf(fmt.Sprint(i), int64(1+i)))
		}
		for step := range steps {
			if step%4 == 3 && s.FlushScripts != nil {
				s.FlushScripts()
			}
			commands, parsers := randomMany(rng, one, names)
			batch := one.exec(commands...)
			for i, c := range commands {
				got, want := one.callText(&batch.Calls[i], parsers[i]), other.answerText(c,
					parsers[i])
				if !agree(got, want, time.Since(began)) {
					t.Fatalf("seed %d, run %d, step %d, call %d: %s %v: got %s, want %s",
						seed, run, step, i, c.Script.Name, c.Words(), got, want)
				}
			}
			corrupt := one.named(fmt.Sprint(rng.IntN(names))).keys.Lock // causes WRONGTYPE
			for _, f := range []*fixture{one, other} {
				f.Data.SetHash(corrupt, map[string]string{"field": "text"}, time.Hour)
			}
		}
		for i := range names {
			got, want := one.named(fmt.Sprint(i)).dataText(), other.named(fmt.Sprint(i)).dataText()
			if !agree(got, want, time.Since(began)) {
				t.Fatalf("seed %d, run %d, name %d: got %s, want %s", seed, run, i, got, want)
			}
		}
	}
}

// randomMany makes commands about some of the names, in random order.
func randomMany(
	rng *mrand.Rand, f *fixture, names int,
) (all []*script.Command, parsers []parser) {
	maxTTL := []time.Duration{2 * time.Hour, 6 * time.Hour}[rng.IntN(2)] // no key expires in a run
	identity := []string{"", identityA}[rng.IntN(2)]
	for _, name := range rng.Perm(names)[:1+rng.IntN(names)] {
		keys := f.named(fmt.Sprint(name)).keys
		token := fmt.Sprintf("ql1:h/%d", rng.IntN(3))
		ttl := maxTTL / time.Duration(1+rng.IntN(2)) // only locks with the same TTL share a call
		req := randomAcquire(rng, keys, token, longToken+rng.Uint64N(5), ttl)
		req.Identity, req.MaxTTL, req.Largest = identity, maxTTL, maxTTL
		tick := int64(1000 * (1 + rng.IntN(2)))
		req.Leave = []string{"", "leave"}[tick/1000-1]
		switch rng.IntN(7) {
		case 0, 1:
			all, parsers = append(all, req.Command()), append(parsers, script.ParseAcquire)
		case 2, 3:
			all, parsers = append(all, Claim(req, tick)), append(parsers, parseClaim)
		case 4:
			all = append(all, Commit(keys, token, tick, req.Proposed, time.Hour, week))
			parsers = append(parsers, jobscript.ParseCommit)
		case 5:
			all = append(all, Extend(keys, token, ttl, []time.Duration{0, week}[rng.IntN(2)]))
			parsers = append(parsers, script.ParseExtend)
		default:
			all = append(all, Release(keys, token, []time.Duration{0, time.Hour}[rng.IntN(8)/7]))
			parsers = append(parsers, script.ParseRelease)
		}
	}
	return all, parsers
}

// A Redis user who may access only some keys gets those locks, whatever else is in the batch.
func TestManyWithRestrictedACL(t *testing.T) {
	t.Parallel()
	redisproc.Require(t)
	server := redisproc.ForTest(t, 1,
		redisproc.WithACL("user some on >secret ~mine* ~ql:h:mine* &* +@all"))[0]
	subject, _ := overRedis(t, "redis://some:secret@"+server.Addr())
	f := &fixture{T: t, Subject: subject, keys: KeysOf("", "x")}
	var commands []*script.Command
	for _, name := range []string{"mine/1", "yours", "mine/2"} {
		keys := KeysOf("", name)
		keys.Node = "mine:node"
		req := f.request("ql1:me/1")
		req.Keys = keys
		commands = append(commands, req.Command())
	}
	batch := f.exec(commands...)
	for i, want := range []string{"+", "NOPERM", "+"} {
		c := &batch.Calls[i]
		if got := c.Reply + fmt.Sprint(c.Err); !strings.HasPrefix(got, want) &&
			!strings.Contains(got, want) {
			t.Errorf("call %d: got %q, %v, want %s", i, c.Reply, c.Err, want)
		}
	}
}
