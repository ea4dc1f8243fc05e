package nodetest

import (
	"crypto/rand"
	"fmt"
	mrand "math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

// compareWithFake sends the same random commands to a node and to a fake node. After each command,
// replies and data must be the same. The fencing tokens are chosen so that they do not depend on a
// clock.
func compareWithFake(t *testing.T, s Subject) {
	t.Helper()
	const runs, steps = 12, 40
	fake := fakenode.New("fake")
	seed := uint64(time.Now().UnixNano())
	for run := range uint64(runs) {
		prefix := rand.Text() + ":"
		one := &fixture{T: t, Subject: s, keys: KeysOf(prefix, "job")}
		other := &fixture{T: t, Node: fake, Data: fake, keys: one.keys}
		rng := mrand.New(mrand.NewPCG(seed, run))
		var history []string
		began := time.Now()
		for range steps {
			what, act := randomAction(rng, one.keys)
			history = append(history, what)
			got, want := act(one)+one.dataText(), act(other)+other.dataText()
			if !agree(got, want, time.Since(began)) {
				t.Fatalf("seed %d, run %d, after\n%s\ngot  %s\nfake %s",
					seed, run, strings.Join(history, "\n"), got, want)
			}
		}
	}
}

// randomAction returns a random action on a node, and its description. act returns the node's
// reply.
func randomAction(rng *mrand.Rand, keys Keys) (what string, act func(*fixture) string) {
	token := fmt.Sprintf("ql1:h/%d", rng.IntN(3))
	number := longToken + rng.Uint64N(5)
	ttl := []time.Duration{time.Minute, time.Hour, 24 * time.Hour}[rng.IntN(3)]
	send := func(c *script.Command, parse parser) (string, func(*fixture) string) {
		what := fmt.Sprint(c.Script.Name, " ", c.Words())
		return what, func(f *fixture) string { return f.answerText(c, parse) }
	}
	write := func(what string, write func(Data)) (string, func(*fixture) string) {
		return what, func(f *fixture) string { write(f.Data); return "" }
	}
	tick := int64(1000 * (1 + rng.IntN(3)))
	switch rng.IntN(35) {
	case 29, 30:
		deadline := []int64{1, farFuture, farFuture}[rng.IntN(3)]
		return send(CommitRequest(keys, token, tick, number, deadline), jobscript.ParseCommit)
	case 31, 32, 33, 34:
		record := randomControl(rng, keys.Name)
		return fmt.Sprintf("put %+v", record), func(f *fixture) string {
			f.put(record)
			size, _ := f.Data.HGet(keys.Control, "size")
			return fmt.Sprint(f.controls(Control(keys, "get")).Records, size)
		}
	case 26, 27, 28:
		state := []string{"try", "2", "3", "lost"}[rng.IntN(4)]
		return send(CommitState(keys, token, fmt.Sprint(tick), state, number), jobscript.ParseCommit)
	case 0, 1, 2, 3:
		return send(randomAcquire(rng, keys, token, number, ttl).Command(), script.ParseAcquire)
	case 4:
		return send(Extend(keys, token, ttl, []time.Duration{0, week}[rng.IntN(2)]),
			script.ParseExtend)
	case 5:
		return send(Raise(keys, token, number, week), script.ParseRelease)
	case 6, 7, 8:
		return send(Release(keys, token, 0), script.ParseRelease)
	case 12:
		return send(Release(keys, token, ttl), script.ParseRelease)
	case 13:
		to := fmt.Sprintf("ql1:h/%d", rng.IntN(3))
		return send(Swap(keys, token, to, ttl, week), script.ParseSwap)
	case 14:
		return send(Inspect(keys), script.ParseInspect)
	case 15, 16:
		return send(Commit(keys, token, tick, number, time.Hour, week), jobscript.ParseCommit)
	case 17:
		return send(ConfirmLease(keys, token, tick, time.Second, week), script.ParseConfirmLease)
	case 18, 19:
		req := randomAcquire(rng, keys, token, number, ttl)
		req.Leave = []string{"", "leave"}[rng.IntN(2)]
		return send(Claim(req, tick), parseClaim)
	case 20, 21:
		req := randomAcquire(rng, keys, token, number, ttl)
		return send(Await(req, token, int64(number), []string{"", "*"}[rng.IntN(2)]),
			script.ParseAwait)
	case 22, 23:
		result := jobscript.RunResult{Fencing: number, Attempt: 1, Outcome: "ok",
			Began: time.UnixMilli(tick),
			Owner: token, Err: "a\nb"}
		c := Note(keys, tick*int64(rng.IntN(2)), result, storedSchedule(1+rng.IntN(2)), ttl)
		return send(c, jobscript.ParseCommit)
	case 24, 25:
		newest := rng.IntN(3)
		return fmt.Sprint("ticks ", newest), func(f *fixture) string { return f.jobText(newest) }
	case 9:
		return write("lock := string "+token, func(d Data) {
			d.Set(keys.Lock, token, []time.Duration{0, ttl}[number%2])
		})
	case 10:
		return write("write a key, possibly of the wrong type", func(d Data) {
			switch number % 3 {
			case 0:
				d.SetHash(keys.Lock, map[string]string{"token": "1"}, ttl)
			case 1:
				d.Set(keys.Hash, "text", ttl)
			default:
				d.SetHash(keys.Hash, map[string]string{"token": digits(number)}, ttl)
			}
		})
	default:
		since, from := digits(longToken-uint64(number%2)*1e12), digits(number%3*1e12)
		return write("node := since "+since+" from "+from, func(d Data) {
			d.SetHash(keys.Node, map[string]string{"id": identityA, "since": since, "from": from,
				"max": digits(number % 7), "floor": digits(number)}, 0)
		})
	}
}

func randomAcquire(
	rng *mrand.Rand, keys Keys, token string, number uint64, ttl time.Duration,
) Acquire {
	return Acquire{Keys: keys, Token: token, TTL: ttl, Proposed: number,
		Allowance: 10000 * week, FloorAge: 10000 * week, CounterTTL: week,
		Identity: []string{"", identityA, identityB}[rng.IntN(3)], MaxTTL: ttl, Largest: ttl}
}

func randomControl(rng *mrand.Rand, job string) jobscript.Control {
	record := pauseOf(job, 9+rng.Int64N(2))
	record.Kind = []jobscript.ControlKind{jobscript.ControlPause,
		jobscript.ControlCancel}[rng.IntN(2)]
	record.Expires = []int64{0, 1, farFuture}[rng.IntN(3)]
	record.Reason = []string{"", "a", "B", "é"}[rng.IntN(4)]
	return record
}

// parseClaim omits the tick record, because dataText covers it. It adds the pause to Holder, so
// that the pause is compared too.
func parseClaim(text string) (script.Reply, error) {
	reply, info, err := jobscript.ParseClaim(text)
	reply.Holder += fmt.Sprint(info.Pause)
	return reply, err
}

// answerText returns an answer without the parts that depend on clocks or on the kind of server.
func (f *fixture) answerText(c *script.Command, parse parser) string {
	f.Helper()
	return f.callText(&f.exec(c).Calls[0], parse)
}

// callText does the same for a call that was answered.
func (f *fixture) callText(call *redisnode.Call, parse parser) string {
	f.Helper()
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
		f.Fatal(err)
	}
	return fmt.Sprintf("%c since %v from %v max %v counter %d left %v holder %q", reply.Letter,
		reply.Since, reply.VotesFrom, reply.MaxTTL, reply.Counter, ttlText(reply.Left), reply.Holder)
}

// jobText returns the reply of ticks.lua without the parts that depend on clocks.
func (f *fixture) jobText(newest int) string {
	batch := f.exec(Ticks(f.keys, newest, 1000))
	if batch.Calls[0].Err != nil {
		return f.callText(&batch.Calls[0], nil)
	}
	job, err := jobscript.ParseTicks(batch.Calls[0].Reply)
	if err != nil {
		f.Fatal(err)
	}
	// The commit of a request leaves the node's time as its mark, which shows once the hash is gone.
	// All other times in this comparison are long past.
	recent := time.Duration(longToken)*time.Microsecond + time.Hour
	job.Since, job.KeptSince = min(job.Since, recent), min(job.KeptSince, recent)
	job.Time, job.ScheduleSince, job.LockTTL = 0, 0, min(job.LockTTL, 1)
	return fmt.Sprintf("%+v", job)
}

// dataText returns the values of all keys that belong to the fixture's name.
func (f *fixture) dataText() string {
	var b strings.Builder
	var texts []string
	for _, key := range []string{f.keys.Lock, f.keys.Hash, f.keys.Node, f.keys.Queue} {
		fmt.Fprintf(&b, "; %v", ttlText(f.Data.TTL(key)))
	}
	for key, fields := range map[string][]string{
		f.keys.Node: {"id", "since", "from", "max", "floor"},
		f.keys.Hash: {"token", "from", "mark", "by", "t1000", "t2000", "t3000", "e1000",
			"e3000"},
	} {
		for _, field := range fields {
			text, _ := f.Data.HGet(key, field)
			texts = append(texts, fmt.Sprintf(" %s=%s", field, text))
		}
	}
	slices.Sort(texts)
	return b.String() + strings.Join(texts, "")
}

// ttlText formats a TTL so that agree finds it, apart from the negative special values.
func ttlText(d time.Duration) string {
	if d < 0 {
		return d.String()
	}
	return "ttl=" + d.String()
}

var ttlPattern = regexp.MustCompile(`ttl=([\w.µ]+)`)

// agree reports whether the texts of two nodes are equal. Each node starts and reads a TTL at its
// own time, so TTLs may differ by as much as the comparison has taken.
func agree(got, want string, elapsed time.Duration) bool {
	if ttlPattern.ReplaceAllString(got, "ttl") != ttlPattern.ReplaceAllString(want, "ttl") {
		return false
	}
	wanted := ttlPattern.FindAllStringSubmatch(want, -1)
	for i, match := range ttlPattern.FindAllStringSubmatch(got, -1) {
		a, _ := time.ParseDuration(match[1])
		b, _ := time.ParseDuration(wanted[i][1])
		if (a - b).Abs() > elapsed+2*time.Millisecond { // Redis counts whole milliseconds
			return false
		}
	}
	return true
}

func TestTTLsAgreeWithinTheElapsedTime(t *testing.T) {
	t.Parallel()
	const elapsed = time.Second
	for _, c := range []struct {
		a, b time.Duration
		want bool
	}{
		{90100 * time.Millisecond, 89900 * time.Millisecond, true},
		{time.Minute, time.Minute + 2*time.Second, false},
		{noKey, noExpiry, false},
		{noKey, time.Millisecond, false},
	} {
		if got := agree(ttlText(c.a), ttlText(c.b), elapsed); got != c.want {
			t.Errorf("TTLs of %v and %v: got %v, want %v", c.a, c.b, got, c.want)
		}
	}
}
