package nodetest

import (
	"crypto/rand"
	"fmt"
	mrand "math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/quorum"
)

// compareWithFake sends the same random messages to a node and to a fake one. After each, answers
// and memories must be the same. Fencing tokens are chosen so that they do not depend on a clock.
func compareWithFake(t *testing.T, s Subject) {
	t.Helper()
	const runs, steps = 12, 40
	fake := fakenode.New("fake")
	seed := uint64(time.Now().UnixNano())
	for run := range uint64(runs) {
		prefix := rand.Text() + ":"
		one := &asker{T: t, Subject: s, keys: KeysOf(prefix, "job")}
		other := &asker{T: t, Subject: Subject{Node: fake, Data: fake}, keys: one.keys}
		dice := mrand.New(mrand.NewPCG(seed, run))
		var history []string
		for range steps {
			what, act := randomAct(dice, one.keys)
			history = append(history, what)
			got, want := act(one)+one.memoryText(), act(other)+other.memoryText()
			if got != want {
				t.Fatalf("seed %d, run %d, after\n%s\ngot  %s\nfake %s",
					seed, run, strings.Join(history, "\n"), got, want)
			}
		}
	}
}

// randomAct returns something to do to a node, with a description. act returns the node's answer.
func randomAct(dice *mrand.Rand, keys Keys) (what string, act func(*asker) string) {
	token := fmt.Sprintf("ql1:h/%d", dice.IntN(3))
	number := sixteen + dice.Uint64N(5)
	ttl := []time.Duration{time.Minute, time.Hour, 24 * time.Hour}[dice.IntN(3)]
	send := func(c *quorum.Command, parse parser) (string, func(*asker) string) {
		what := fmt.Sprint(c.Script.Name, " ", c.Words())
		return what, func(a *asker) string { return a.answerText(c, parse) }
	}
	write := func(what string, write func(Data)) (string, func(*asker) string) {
		return what, func(a *asker) string { write(a.Data); return "" }
	}
	tick := int64(1000 * (1 + dice.IntN(3)))
	switch dice.IntN(29) {
	case 26, 27, 28:
		state := []string{"try", "2", "3", "lost"}[dice.IntN(4)]
		return send(Closing(keys, token, fmt.Sprint(tick), state, number), script.ParseCommit)
	case 0, 1, 2, 3:
		return send(randomAcquire(dice, keys, token, number, ttl).Command(), script.ParseAcquire)
	case 4:
		return send(Extend(keys, token, ttl, []time.Duration{0, week}[dice.IntN(2)]), script.ParseExtend)
	case 5:
		return send(Raise(keys, token, number, week), script.ParseRelease)
	case 6, 7, 8:
		return send(Release(keys, token, 0), script.ParseRelease)
	case 12:
		return send(Release(keys, token, ttl), script.ParseRelease)
	case 13:
		to := fmt.Sprintf("ql1:h/%d", dice.IntN(3))
		return send(Swap(keys, token, to, ttl, week), script.ParseExtend)
	case 14:
		return send(Inspect(keys), script.ParseInspect)
	case 15, 16:
		return send(Commit(keys, token, tick, number, time.Hour, week), script.ParseCommit)
	case 17:
		return send(Confirm(keys, token, tick, time.Second, week), script.ParseConfirm)
	case 18, 19:
		w := randomAcquire(dice, keys, token, number, ttl)
		w.Leave = []string{"", "leave"}[dice.IntN(2)]
		return send(Claim(w, tick), parseClaim)
	case 20, 21:
		w := randomAcquire(dice, keys, token, number, ttl)
		return send(Await(w, token, int64(number), []string{"", "*"}[dice.IntN(2)]), script.ParseAwait)
	case 22, 23:
		course := script.Course{Fencing: number, Attempt: 1, Outcome: "ok", Began: time.UnixMilli(tick),
			Owner: token, Err: "a\nb"}
		c := Note(keys, tick*int64(dice.IntN(2)), course, plan(1+dice.IntN(2)), ttl)
		return send(c, script.ParseCommit)
	case 24, 25:
		newest := dice.IntN(3)
		return fmt.Sprint("ticks ", newest), func(a *asker) string { return a.jobText(newest) }
	case 9:
		return write("lock := string "+token, func(d Data) {
			d.Set(keys.Lock, token, []time.Duration{0, ttl}[number%2])
		})
	case 10:
		return write("a hash, or a string, where the other belongs", func(d Data) {
			switch number % 3 {
			case 0:
				d.SetHash(keys.Lock, map[string]string{"token": "1"}, ttl)
			case 1:
				d.Set(keys.Register, "text", ttl)
			default:
				d.SetHash(keys.Register, map[string]string{"token": digits(number)}, ttl)
			}
		})
	default:
		since, from := digits(sixteen-uint64(number%2)*1e12), digits(number%3*1e12)
		return write("node := since "+since+" from "+from, func(d Data) {
			d.SetHash(keys.Node, map[string]string{"id": identityA, "since": since, "from": from,
				"max": digits(number % 7), "floor": digits(number)}, 0)
		})
	}
}

func randomAcquire(
	dice *mrand.Rand, keys Keys, token string, number uint64, ttl time.Duration,
) Acquire {
	return Acquire{Keys: keys, Token: token, TTL: ttl, Proposed: number,
		Allowance: 10000 * week, FloorAge: 10000 * week, Life: week,
		Identity: []string{"", identityA, identityB}[dice.IntN(3)], MaxTTL: ttl, Largest: ttl}
}

// parseClaim leaves out the marks, because they are compared in the memory.
func parseClaim(text string) (script.Reply, error) {
	reply, _, err := script.ParseClaim(text)
	return reply, err
}

// answerText returns an answer without the parts that depend on clocks or on the kind of server.
func (a *asker) answerText(c *quorum.Command, parse parser) string {
	a.Helper()
	return a.callText(&a.exec(c).Calls[0], parse)
}

// callText does the same for a call that was answered.
func (a *asker) callText(call *quorum.Call, parse parser) string {
	a.Helper()
	if call.Err != nil {
		for _, word := range []string{"WRONGTYPE", "attempt to", "invalid expire"} {
			if strings.Contains(call.Err.Error(), word) {
				return word
			}
		}
		return call.Err.Error()
	}
	reply, err := parse(call.Reply)
	if err != nil {
		a.Fatal(err)
	}
	return fmt.Sprintf("%c since %v from %v max %v register %d left %v holder %q", reply.Letter,
		reply.Since, reply.From, reply.MaxTTL, reply.Register, about(reply.Left), reply.Holder)
}

// jobText is the answer to ticks without what depends on clocks.
func (a *asker) jobText(newest int) string {
	batch := a.exec(Ticks(a.keys, newest, 1000))
	if batch.Calls[0].Err != nil {
		return a.callText(&batch.Calls[0], nil)
	}
	job, err := script.ParseTicks(batch.Calls[0].Reply)
	if err != nil {
		a.Fatal(err)
	}
	job.Time, job.Planned = 0, 0
	return fmt.Sprintf("%+v", job)
}

// memoryText returns the values of all keys of the name.
func (a *asker) memoryText() string {
	var b strings.Builder
	var texts []string
	for _, key := range []string{a.keys.Lock, a.keys.Register, a.keys.Node, a.keys.Queue} {
		fmt.Fprintf(&b, "; %v", about(a.Data.TTL(key)))
	}
	for key, fields := range map[string][]string{
		a.keys.Node:     {"id", "since", "from", "max", "floor"},
		a.keys.Register: {"token", "from", "mark", "by", "t1000", "t2000", "t3000", "e1000", "e3000"},
	} {
		for _, field := range fields {
			text, _ := a.Data.HGet(key, field)
			texts = append(texts, fmt.Sprintf(" %s=%s", field, text))
		}
	}
	slices.Sort(texts)
	return b.String() + strings.Join(texts, "")
}

// about rounds a duration, so that the time for asking does not show. Special values stay as they
// are.
func about(d time.Duration) time.Duration {
	if d < 0 {
		return d
	}
	return (d + time.Minute/2).Truncate(time.Minute)
}
