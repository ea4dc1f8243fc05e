package nodetest

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/testing/embedded"
	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/internal/testing/release"
)

// The scripts of jobs were rewritten for speed. This file checks that they reply and store the same
// as those of the last release. Delete it once that release has the rewritten scripts.

func TestMiniredisRunsScriptsLikeTheRelease(t *testing.T) {
	t.Parallel()
	compareWithRelease(t, embedded.ForTest(t, 1)[0].Addr(), long.Size(len(historySizes)-1, 1))
}

func TestRedisRunsScriptsLikeTheRelease(t *testing.T) {
	t.Parallel()
	redisproc.Require(t)
	compareWithRelease(t, redisproc.ForTest(t, 1)[0].Addr(), long.Size(24, 6))
}

// historySizes are numbers of stored ticks. On miniredis, the release cannot read the last.
var historySizes = []int{25, 130, 0, 3, 30, 520}

func compareWithRelease(t *testing.T, addr string, seeds int) {
	t.Helper()
	_, client := overRedis(t, addr)
	current, released := strings.NewReplacer(), releasedFragments(t)
	for seed := range seeds {
		got, want := replay(t, client, seed, current), replay(t, client, seed, released)
		for i := range want {
			if got[i] != want[i] {
				t.Fatalf("seed %d, step %d:\ngot  %q\nwant %q", seed, i, got[i], want[i])
			}
		}
	}
}

// releasedFragments replaces each Lua file of jobscript in a script's text by that of the release.
func releasedFragments(t *testing.T) *strings.Replacer {
	t.Helper()
	var pairs []string
	for _, name := range []string{"brief", "commit", "drop", "marks", "offsets", "open", "ticks"} {
		path := filepath.Join("..", "..", "jobs", "jobscript", name+".lua")
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		pairs = append(pairs, string(text), release.ReadFile(t, path)+"\n")
	}
	return strings.NewReplacer(pairs...)
}

// replayNow is the nodes' time in a replay, in ms. The newest stored tick is due then.
const replayNow = longToken / 1000

// stoppedClock makes a script independent of the server's clock.
var stoppedClock = func() *strings.Replacer {
	now := fmt.Sprintf("({'%d', '0'})", replayNow/1000)
	return strings.NewReplacer("redis.call('TIME')", now, "call('TIME')", now)
}()

// A replayer sends random calls about two jobs. Its seed determines them.
type replayer struct {
	*rand.Rand
	t       *testing.T
	client  *redis.Client
	version *strings.Replacer
	spares  bool
	jobs    [2]Keys
}

// replay empties the server, and returns each call with its reply and the data after it.
func replay(t *testing.T, client *redis.Client, seed int, version *strings.Replacer) []string {
	t.Helper()
	r := &replayer{Rand: rand.New(rand.NewPCG(uint64(seed), 0)), t: t, client: client,
		version: version, jobs: [2]Keys{KeysOf("", "a"), KeysOf("", "b")}}
	r.spares = r.IntN(3) == 0
	r.do("FLUSHALL")
	r.do("HSET", r.jobs[0].Node, "id", identityA, "since", pick(r, 1, longToken-600e6))
	if seed%6 == 1 { // the node has restarted with its data, and has begun to evict
		r.do("HSET", r.jobs[0].Node, "kept", 5, "evicts", longToken-300e6)
	}
	r.do("SET", "running", r.owner())
	r.storeJob(r.jobs[0], historySizes[seed%len(historySizes)])
	r.storeJob(r.jobs[1], r.IntN(30))
	if seed == 3 { // the second job does not fit into a reply
		r.do("HSET", r.jobs[1].Hash, "zones", strings.Repeat("z", 384<<10))
	}
	steps := []string{r.read(1000, "open")}
	for range 20 {
		step := pick(r, r.commit, r.commit, r.result, r.claim, r.readSome, r.readSome)()
		steps = append(steps, step, r.hash(r.jobs[0].Hash), r.hash(r.jobs[1].Hash),
			r.hash(r.jobs[0].Node))
	}
	return steps
}

// hash returns the fields of a hash. It sorts the offsets, which are stored in the order of HKEYS.
func (r *replayer) hash(key string) string {
	r.t.Helper()
	fields, err := r.client.HGetAll(r.t.Context(), key).Result()
	if err != nil {
		r.t.Fatal(err)
	}
	offsets := slices.Sorted(strings.SplitSeq(fields["offsets"], " "))
	delete(fields, "offsets")
	return fmt.Sprint(key, offsets, fields)
}

func pick[T any](r *replayer, values ...T) T { return values[r.IntN(len(values))] }

func (r *replayer) do(words ...any) {
	r.t.Helper()
	if err := r.client.Do(r.t.Context(), words...).Err(); err != nil {
		r.t.Fatal(err)
	}
}

func (r *replayer) eval(s *script.Script, keys []string, args ...any) string {
	r.t.Helper()
	if r.spares {
		s, keys = s.WithSpares, append(keys, r.jobs[0].Node)
	}
	text := stoppedClock.Replace(r.version.Replace(s.Text))
	reply, err := r.client.Eval(r.t.Context(), text, keys, args...).Result()
	if err != nil {
		r.t.Fatal(s.Name, args, err)
	}
	return fmt.Sprint(s.Name, args, reply)
}

// tick returns a time around the newest tick, or around the oldest of a usual history.
func (r *replayer) tick() int64 { return usualTick(pick(r, -3, 22) + r.IntN(6)).At }

// fencing returns a multiple of 3. With other tokens, a commit prunes earlier than in the release.
func (r *replayer) fencing() uint64 { return (longToken/3 + pick[uint64](r, 0, 1e4, 1e5)) * 3 }

func (r *replayer) owner() string {
	return "ql1:web/" + randomPart + pick(r, "", ".s0.c", ".s0.c", ".s60.c", ".s9223372036.c", ".c.m",
		".p60.c.2.7.r", ".w2-1-9999999999999")
}

func (r *replayer) runResult(fencing uint64) jobscript.RunResult {
	return jobscript.RunResult{Fencing: fencing, Attempt: 1, Began: time.UnixMilli(replayNow),
		Outcome: pick(r, "ok", "end", "fail", "fail", "skip", "try", "lost"), Owner: r.owner(),
		Err: pick(r, "", "failed", "two\nlines.s7.c")}
}

func (r *replayer) storeJob(keys Keys, count int) {
	ticks, _ := variedTicks(count)
	words := []any{"HSET", keys.Hash, "token", 1}
	for i := range ticks {
		switch t := &ticks[i]; r.IntN(8) {
		case 0:
			t.Result = r.runResult(t.Record.Fencing)
		case 1:
			t.Record.State, t.Result = jobscript.StateMiss, jobscript.RunResult{}
		case 2:
			words = append(words, fmt.Sprint("r", t.At), "retry")
		}
	}
	for field, value := range fieldsOf(ticks) {
		words = append(words, field, value)
	}
	for _, field := range [][2]any{
		{"plan", fmt.Sprint("1 ", storedSchedule(pick(r, 2, 20, 20)))},
		{"low", r.tick()}, {"gone", pick(r, 0, r.tick())}, {"offsets", " 0 "}, {"started", 5},
		{"hold", fmt.Sprint(usualTick(24).At, " ", usualTick(21).At, " ", farFuture)},
		{"pruned", "miss 2 1000 2000 3"}, {"conflict", fmt.Sprint(farFuture, " x")}, {"zones", "1 UTC"},
		{"waiting", "1000"}, {"former", "1 2 f"}, {"owed", "o"}, {"givenup", "g"}, {"first", "stopped"},
	} {
		if r.IntN(2) == 0 {
			words = append(words, field[:]...)
		}
	}
	r.do(words...)
	r.do("HSET", keys.Control, pick(r, "pause", "cancel", "drop", "x")+" 0 "+keys.Name, "1 2 3 4 x")
}

func (r *replayer) commit() string {
	a, b, owner := r.jobs[0], r.jobs[1], r.owner()
	r.do("MSET", a.Lock, owner, b.Lock, pick(r, owner, owner, "rival"))
	var ticks []int64
	for age := range pick(r, 0, 0, 0, 2, 99) {
		ticks = append(ticks, usualTick(-10-age).At)
	}
	return r.eval(&jobscript.Commit.Many.Script, []string{a.Lock, a.Hash, a.Node, b.Lock, b.Hash},
		owner, r.fencing(), strings.Trim(fmt.Sprint(append(ticks, r.tick())), "[]"),
		pick(r, "run", "once", "once", "try", "skip", "miss", "lost", "2"), pick(r, 1000, 1_400_000),
		week.Milliseconds(), 7, pick[int64](r, 0, 0, 0, 0, 1, farFuture), owner, r.fencing())
}

func (r *replayer) result() string {
	job := pick(r, r.jobs[:]...)
	return r.eval(jobscript.Result, []string{job.Hash, job.Jobs}, r.tick(),
		r.runResult(r.fencing()).String(), storedSchedule(20).String(), job.Name, week.Milliseconds())
}

func (r *replayer) claim() string {
	job := pick(r, r.jobs[:]...)
	r.do("DEL", job.Lock)
	r.do("HDEL", job.Node, "spare:"+job.Lock)
	claim := Claim(Acquire{Keys: job, Token: r.owner(), TTL: time.Hour, Proposed: r.fencing(),
		CounterTTL: week, Leave: pick(r, "", "leave")}, r.tick())
	words := claim.Words()
	var args []any
	for _, word := range words[claim.Script.Keys:] {
		args = append(args, word)
	}
	return r.eval(claim.Script, slices.Clone(words[:claim.Script.Keys]), args...)
}

func (r *replayer) readSome() string {
	times := fmt.Sprint(r.tick(), " ", r.tick())
	return r.read(pick(r, 0, 1, 4, 20, 100), pick(r, "", "open", "results", "brief", times))
}

// read reads both jobs, and then one whose hash has the wrong type.
func (r *replayer) read(newest int, further string) string {
	a, b := r.jobs[0], r.jobs[1]
	keys := []string{pick(r, "running", "free"), a.Hash, a.Node, a.Hash, a.Control,
		"free", b.Hash, b.Hash, "free", b.Hash, "running"}
	return r.eval(jobscript.Ticks, keys, newest, further, a.Name, pick(r, 10, 10000), b.Name, "c")
}
