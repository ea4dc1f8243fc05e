package once_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/seeded"
	"github.com/quorumlock/quorumlock/schedule"
)

// These tests play the whole life of a customer's row, and compare its invoices with the time in
// which the customer was enabled. That oracle knows nothing of ticks, periods or checkpoints.

func TestLivesOfARow(t *testing.T) {
	t.Parallel()
	first, count := seeded.Range(t, long.Size[uint64](20, 5))
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			inBubble(t, func(s *service) {
				story := drawStory(seed)
				if got, want := live(s, keepSince, story); !slices.Equal(got, want) {
					s.Errorf("billed %v, want %v\nthe story: %v\nthe log:\n%s", got, want, story, &s.log)
				}
			})
		})
	}
}

// The customer owes the ticks of 00:20, 00:30 and 00:40 when it is suspended.
func TestOnlyARowThatKeepsItsSinceBillsWhatItOwed(t *testing.T) {
	t.Parallel()
	story := []event{
		{minute(1), create}, {minute(15), breakJob}, {minute(45), suspend}, {minute(55), deploy},
		{minute(65), fixJob}, {minute(66), resume}, {minute(95), suspend},
	}
	for recipe, want := range map[recipe]string{
		keepSince: "[00:01:00-00:45:00 01:06:00-01:35:00]",
		newSince:  "[00:01:00-00:10:00 01:06:00-01:30:00]",
	} {
		t.Run(string(recipe), func(t *testing.T) {
			inBubble(t, func(s *service) {
				billed, enabled := live(s, recipe, story)
				if fmt.Sprint(billed) != want || slices.Equal(billed, enabled) != (recipe == keepSince) {
					s.Errorf("billed %v of the enabled time %v, want %s", billed, enabled, want)
				}
			})
		})
	}
}

// An act is something that happens to the customer or to the service.
type act string

const (
	create     act = "create"
	suspend    act = "suspend"
	resume     act = "resume"
	reschedule act = "reschedule"
	trigger    act = "trigger"

	breakJob      act = "break the job"
	fixJob        act = "fix the job"
	killReplicas  act = "kill the replicas"
	startReplicas act = "start replicas"
	stopRedis     act = "stop Redis"
	startRedis    act = "start Redis"
	stopDatabase  act = "stop the database"
	startDatabase act = "start the database"
	deploy        act = "deploy"
	emptyRedis    act = "empty Redis"
)

type event struct {
	at   time.Time
	what act
}

func (e event) String() string { return fmt.Sprintf("(%s %s)", clockTime(e.at), e.what) }

func clockTime(t time.Time) string { return t.UTC().Format("15:04:05.999999") }

// drawStory returns a life in which faults overlap. In the end, the customer has left for good, and
// the service is healthy.
func drawStory(seed uint64) (story []event) {
	r, now := rand.New(rand.NewPCG(seed, 0)), minute(1)
	add := func(what act) {
		now = drawTime(r, now)
		if what == create { // the recipe's column has whole milliseconds, like a checkpoint
			now = now.Add(time.Millisecond - 1).Truncate(time.Millisecond)
		}
		story = append(story, event{now, what})
	}
	ends := map[act]act{suspend: resume, breakJob: fixJob, killReplicas: startReplicas,
		stopRedis: startRedis, stopDatabase: startDatabase}
	var open []act // begun, and not yet ended
	choices := []act{breakJob, breakJob, killReplicas, killReplicas, stopRedis, stopDatabase,
		deploy, emptyRedis}
	for createAfter, n := r.IntN(3), 0; n < 12; n++ {
		if n == createAfter {
			add(create)
			choices = append(choices, suspend, suspend, suspend, suspend, reschedule, reschedule, trigger)
		}
		switch what := choices[r.IntN(len(choices))]; {
		case slices.Contains(open, what):
			add(ends[what])
			open = slices.DeleteFunc(open, func(other act) bool { return other == what })
		case what == deploy && slices.Contains(open, killReplicas):
		case what == emptyRedis && slices.Contains(open, stopRedis):
		case ends[what] != "":
			add(what)
			open = append(open, what)
		default:
			add(what)
		}
	}
	if !slices.Contains(open, suspend) {
		add(suspend)
	}
	for _, what := range open {
		if what != suspend {
			add(ends[what])
		}
	}
	return story
}

// drawTime returns the time of the next event. Many events meet a tick, or its transaction.
func drawTime(r *rand.Rand, last time.Time) time.Time {
	upTo := func(d time.Duration) time.Duration {
		return time.Duration(1+r.Int64N(d.Microseconds())) * time.Microsecond
	}
	tick := last.Truncate(10 * time.Minute).Add(10 * time.Minute)
	return []time.Time{
		tick, tick.Add(upTo(time.Millisecond)), tick.Add(upTo(2 * billTakes)),
		last.Add(upTo(time.Minute)), last.Add(upTo(30 * time.Minute)), last.Add(upTo(30 * time.Minute)),
	}[r.IntN(6)]
}

// live plays a story. It returns the time that was billed, and the time that had to be.
func live(s *service, recipe recipe, story []event) (billed, enabled []span) {
	s.reload = 20 * time.Second
	s.define(s.added, "other", every(24*60), nil) // the store was in use before the customer came
	s.start(2)
	c := &customer{service: s, recipe: recipe}
	for _, e := range story {
		time.Sleep(time.Until(e.at))
		switch now := time.Now().UTC(); e.what {
		case create, resume:
			enabled = append(enabled, span{from: now})
		case suspend:
			enabled[len(enabled)-1].to = now
		}
		c.apply(e.what)
		s.apply(e.what)
	}
	time.Sleep(45 * time.Minute) // the longest interval, and the longest backoff
	s.stop()
	return join(c.invoices), join(enabled)
}

// apply carries out an act, if it concerns the replicas or the servers.
func (s *service) apply(what act) {
	switch node := s.nodes.Node(0); what {
	case trigger:
		go func() { _, _ = schedule.Trigger(context.Background(), s.operator, "bill") }() // may fail
	case killReplicas:
		node.Cut(s.clients...)
		s.retire(len(s.replicas))
	case startReplicas:
		s.start(2)
	case deploy:
		for range 2 {
			s.start(1)
			s.retire(1)
		}
	case stopRedis:
		node.Stop()
	case startRedis:
		node.Start()
	case emptyRedis:
		s.wipe()
	case stopDatabase:
		s.down.Store(true)
	case startDatabase:
		s.down.Store(false)
	}
}

// retire stops the n oldest replicas, cancels their runs, and closes their clients.
func (s *service) retire(n int) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	for i := range n {
		_ = s.replicas[i].Shutdown(ctx)
		_ = s.clients[i].Close()
	}
	s.replicas = s.replicas[n:]
	s.clients = s.clients[n:]
}

// A span is the time from one moment until another, in UTC.
type span struct{ from, to time.Time }

func (p span) String() string { return clockTime(p.from) + "-" + clockTime(p.to) }

// join sorts spans, and joins those that meet exactly. So a gap or an overlap stays visible.
func join(spans []span) (joined []span) {
	slices.SortFunc(spans, func(a, b span) int { return a.from.Compare(b.from) })
	for _, p := range spans {
		switch last := len(joined) - 1; {
		case p.from.Equal(p.to):
		case last >= 0 && joined[last].to.Equal(p.from):
			joined[last].to = p.to
		default:
			joined = append(joined, p)
		}
	}
	return joined
}
