package nodetest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/long"
)

// randomPart is that of all owner tokens in this file.
const randomPart = "hXq0c1vJb9mT4sYw2LkZ8A"

// usualTick returns a tick that has succeeded on one of three replicas, age minutes ago.
func usualTick(age int) jobscript.Tick {
	at := longToken/1000 - int64(age)*60_000
	owner := fmt.Sprintf("ql1:web-7d9f8b6c5d-%d:1/%s.s0.c", age%3, randomPart)
	fencing := uint64(at*1000 + 4321)
	return jobscript.Tick{At: at,
		Record: jobscript.TickRecord{Fencing: fencing, State: jobscript.StateOnce, Owner: owner},
		Result: jobscript.RunResult{Fencing: fencing, Attempt: 1, Outcome: jobscript.OutcomeOK,
			Began: time.UnixMilli(at + 7).UTC(), Took: time.Duration(age) * time.Millisecond,
			Owner: owner}}
}

func withOwner(owner string) func(*jobscript.Tick) {
	return func(t *jobscript.Tick) {
		t.Record.Owner = owner
		t.Result.Owner = owner
	}
}

func withFencing(token uint64) func(*jobscript.Tick) {
	return func(t *jobscript.Tick) {
		t.Record.Fencing = token
		t.Result.Fencing = token
	}
}

// tickVariants change a usual tick. brief says that the result can be sent as a brief tick.
var tickVariants = []struct {
	change func(*jobscript.Tick)
	brief  bool
}{
	{brief: true, change: func(*jobscript.Tick) {}},
	{brief: true, change: func(t *jobscript.Tick) { t.Result.Outcome = jobscript.OutcomeEnd }},
	{brief: true, change: func(t *jobscript.Tick) { t.Record.State = jobscript.StateTry }},
	{brief: true, change: func(t *jobscript.Tick) { t.Result.Began = time.UnixMilli(5).UTC() }},
	{brief: true, change: withFencing(1)},
	{brief: true, change: withFencing(1<<53 - 1)},
	{brief: true, change: withOwner("ql1:a b/c.d %s/" + randomPart + ".c.m")},
	{brief: true, change: withOwner("ql1:first release/" + randomPart)},
	{change: withFencing(1<<53 + 1)},
	{change: withOwner("ql1:rerun/" + randomPart + ".c.2.7.r")},
	{change: withOwner("another program/" + randomPart)},
	{change: func(t *jobscript.Tick) { t.Result.Attempt = 11 }},
	{change: func(t *jobscript.Tick) { t.Result.Outcome = jobscript.OutcomeFail }},
	{change: func(t *jobscript.Tick) { t.Result.Err = "two\nlines\n" }},
	{change: func(t *jobscript.Tick) { t.Record.Fencing++ }},
	{change: func(t *jobscript.Tick) { t.Record.Owner += ".m" }},
	{change: func(t *jobscript.Tick) { t.Record = jobscript.TickRecord{} }},
	{change: func(t *jobscript.Tick) { t.Result = jobscript.RunResult{} }},
}

// variedTicks returns ticks of all variants, and what a brief reply keeps of them.
func variedTicks(count int) (whole, brief []jobscript.Tick) {
	for age := range count {
		tick, variant := usualTick(age), tickVariants[age%len(tickVariants)]
		variant.change(&tick)
		whole = append(whole, tick)
		if variant.brief {
			withOwner(strings.Replace(tick.Record.Owner, randomPart, "", 1))(&tick)
		}
		brief = append(brief, tick)
	}
	return whole, brief
}

// fieldsOf returns the hash of a job with the given ticks.
func fieldsOf(ticks []jobscript.Tick) map[string]string {
	fields := map[string]string{"low": "0"}
	for _, t := range ticks {
		if r := t.Record; r.Owner != "" {
			fields[fmt.Sprint("t", t.At)] = fmt.Sprintf("%d %s %s", r.Fencing, r.State, r.Owner)
		}
		if t.Result.Owner != "" {
			fields[fmt.Sprint("e", t.At)] = t.Result.String()
		}
	}
	return fields
}

func TestMiniredisReturnsEveryStoredTick(t *testing.T) {
	t.Parallel()
	wantEveryStoredTick(newFixture(t, startMiniredis(t)))
}

func TestSmokeRedisReturnsEveryStoredTick(t *testing.T) {
	t.Parallel()
	wantEveryStoredTick(newFixture(t, startRedis(t)(t)))
}

// wantEveryStoredTick reads histories around the 128 ticks that fit into one command. The reply
// for the largest has more strings than the Lua of miniredis can join at once.
func wantEveryStoredTick(f *fixture) {
	for _, count := range []int{0, 1, 128, 129, long.Size(513, 2)} {
		whole, brief := variedTicks(count)
		f.Data.SetHash(f.keys.Hash, fieldsOf(whole), week)
		for further, want := range map[string][]jobscript.Tick{"": whole,
			"open": whole, "brief": brief} {
			got, err := jobscript.ParseTicks(f.text(ticksWith(f.keys, count+1, further)))
			if err != nil || !slices.Equal(got.Ticks, want) {
				f.Errorf("%d ticks, %q: got %+v, %v, want %+v", count, further, got.Ticks, err, want)
			}
		}
	}
}

func TestABriefHistoryHasAnEighthOfTheBytes(t *testing.T) {
	t.Parallel()
	f := newFixture(t, startMiniredis(t))
	var ticks []jobscript.Tick
	for age := range 100 {
		ticks = append(ticks, usualTick(age))
	}
	f.Data.SetHash(f.keys.Hash, fieldsOf(ticks), week)
	whole := len(f.text(ticksWith(f.keys, len(ticks), "results")))
	if got := len(f.text(ticksWith(f.keys, len(ticks), "brief"))); got > whole/8 {
		t.Errorf("got %d bytes, want at most an eighth of %d", got, whole)
	}
}

func TestJobsThatBeganTogetherArePrunedAtDifferentTicks(t *testing.T) {
	t.Parallel()
	const jobs, owner = 6, "ql1:me/1"
	node, firstPruned := fakenode.New("fake"), map[int64]int{}
	for job := range uint64(jobs) {
		f := newFixture(t, Subject{Node: node, Data: node})
		f.Data.Set(f.keys.Lock, owner, time.Hour)
		for tick := int64(1); tick <= 30; tick++ {
			commit := Commit(f.keys, owner, 1000*tick, longToken+job, time.Second, week)
			f.parsed(commit, jobscript.ParseCommit, script.Done)
			if _, pruned := f.Data.HGet(f.keys.Hash, "low"); pruned {
				firstPruned[tick]++
				break
			}
		}
	}
	if len(firstPruned) < 3 {
		t.Errorf("got these numbers of pruned jobs by tick: %v, want three ticks", firstPruned)
	}
}
