package schedule

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"
)

// getsNext claims the next tick at its instant, and returns how late it has it.
func (c *claimer) getsNext(t *testing.T) time.Duration {
	t.Helper()
	time.Sleep(second)
	d := tickAt(time.Now())
	g, err := c.claim(t.Context(), d)
	if err != nil {
		t.Fatalf("%s: got %v, want the tick", c.access.Identity, err)
	}
	defer func() { _ = g.lock.Unlock(t.Context()) }()
	return time.Since(d.at)
}

// acquaint lets each claimer get a tick, and the others see that. It returns how long a claimer takes
// that is alone.
func acquaint(t *testing.T, all ...*claimer) (alone time.Duration) {
	t.Helper()
	all[0].getsNext(t) // the first contact takes longer
	alone = all[0].getsNext(t)
	for _, c := range all {
		d := tickOf(t, c)
		c.gets(t, d)
		for _, other := range all {
			other.isRefused(t, d, taken)
		}
	}
	return alone
}

// tickOf waits for a tick at which c ranks first of the three claimers of inBubble.
func tickOf(t *testing.T, c *claimer) due {
	t.Helper()
	all := peers{identities: []string{"a", "b", "c"}}
	for range 100 {
		time.Sleep(second)
		if d := tickAt(time.Now()); !all.ahead(ranking{c.job, d.ms()}, c.access.Identity) {
			return d
		}
	}
	t.Fatalf("%s never ranks first", c.access.Identity)
	return due{}
}

func TestPeersShareTheTicksAndDoNotSplitVotes(t *testing.T) {
	inBubble(t, func(t *testing.T, _ *fleet, a, b, c *claimer) {
		alone := acquaint(t, a, b, c)
		for _, want := range slices.Repeat([]*claimer{a, b, c}, 10) {
			d := tickOf(t, want)
			var others sync.WaitGroup
			for _, other := range []*claimer{a, b, c} {
				if other != want {
					others.Go(func() { other.isRefused(t, d, taken) })
				}
			}
			time.Sleep(time.Millisecond) // its timer is the last to fire
			if g := want.gets(t, d); g.took > alone {
				t.Errorf("the claim took %v, want %v as without rivals", g.took, alone)
			}
			if others.Wait(); time.Since(d.at) > headStart+alone/2 {
				t.Errorf("the others knew after %v, want one round after the head start", time.Since(d.at))
			}
		}
	})
}

func TestEachPeerThatIsGoneDelaysOneTick(t *testing.T) {
	inBubble(t, func(t *testing.T, _ *fleet, a, b, c *claimer) {
		alone := acquaint(t, a, b, c)
		var delays []time.Duration
		for range 40 {
			if late := a.getsNext(t); late > alone {
				delays = append(delays, late-alone)
			}
		}
		if want := []time.Duration{headStart, headStart}; !slices.Equal(delays, want) {
			t.Errorf("got delays of %v, want %v", delays, want)
		}
	})
}

func TestTheWaitForAPeerEndsWithTheContext(t *testing.T) {
	inBubble(t, func(t *testing.T, _ *fleet, a, b, c *claimer) {
		acquaint(t, a, b, c)
		d := tickOf(t, b)
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		_, err := a.claim(ctx, d)
		if took := time.Since(d.at); took != time.Millisecond || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v after %v, want the context's error after 1ms", err, took)
		}
		c.gets(t, d)
	})
}

func TestAHeadStartLeavesTimeToClaim(t *testing.T) {
	t.Parallel()
	at := time.Now()
	for _, c := range []struct{ grace, late, want time.Duration }{
		{0, 0, headStart},
		{0, -time.Second, headStart},
		{0, 4 * time.Millisecond, 6 * time.Millisecond},
		{0, time.Second, 0},
		{20 * time.Millisecond, 0, 2 * time.Millisecond},
	} {
		if got := max(newDue(at, time.Time{}, c.grace).headStart(at.Add(c.late)), 0); got != c.want {
			t.Errorf("Grace %v, %v late: got %v, want %v", c.grace, c.late, got, c.want)
		}
	}
}

func TestOnlyTheLatestPeersAreKept(t *testing.T) {
	t.Parallel()
	var p peers
	all := names(3 * mostPeers)
	var order ranking
	slices.SortFunc(all, order.compare)
	slices.Reverse(all) // so that nobody lets its tick go
	for _, name := range all {
		p.note(order, name)
		p.note(order, name)
	}
	if want := all[2*mostPeers:]; !slices.Equal(p.identities, want) {
		t.Errorf("got %v, want %v", p.identities, want)
	}
}
