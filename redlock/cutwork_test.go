package redlock_test

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
)

// A service has replicas that work under one lock.
type service struct {
	*fixture.Fake
	replicas []*fixture.User
	do       doFunc
}

type workFunc func(context.Context) error

func (w workFunc) underLock(ctx context.Context, _ *redlock.Lock) error { return w(ctx) }

// workFor returns work that takes d, unless its context ends first.
func workFor(d time.Duration) workFunc {
	return func(ctx context.Context) error {
		select {
		case <-time.After(d):
		case <-ctx.Done():
		}
		return ctx.Err()
	}
}

// A doFunc calls work under a lock.
type doFunc func(context.Context, *fixture.User, workFunc, ...redlock.LockOption) error

func withDo(ctx context.Context, u *fixture.User, w workFunc, opts ...redlock.LockOption) error {
	return u.Do(ctx, "k", w.underLock, opts...)
}

func withDoAll(ctx context.Context, u *fixture.User, w workFunc, opts ...redlock.LockOption) error {
	return u.DoAll(ctx, []string{"k", "l"},
		func(ctx context.Context, _ []*redlock.Lock) error { return w(ctx) }, opts...)
}

func withDoAny(slots int) doFunc {
	return func(ctx context.Context, u *fixture.User, w workFunc, opts ...redlock.LockOption) error {
		return u.DoAny(ctx, redlock.Slots("k", slots), w.underLock, opts...)
	}
}

func inService(t *testing.T, replicas int, test func(s *service)) {
	t.Helper()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		s := &service{Fake: f, do: withDo}
		for range replicas {
			s.replicas = append(s.replicas, userAt(f, time.Millisecond))
		}
		test(s)
	})
}

// request makes one call with a deadline, and reports whether its work has finished.
func (s *service) request(replica int, limit, work time.Duration) bool {
	ctx, cancel := context.WithTimeout(s.Context(), limit)
	defer cancel()
	return s.do(ctx, s.replicas[replica%len(s.replicas)], workFor(work)) == nil
}

// stream sends a request for each length of work to random replicas, a random time apart. It
// returns the lengths of those that finished.
func (s *service) stream(meanGap, limit time.Duration, lengths []time.Duration) []time.Duration {
	random := rand.New(rand.NewPCG(3, 4))
	var finished []time.Duration
	var mu sync.Mutex
	var calls sync.WaitGroup
	for _, work := range lengths {
		replica := random.IntN(len(s.replicas))
		calls.Go(func() {
			if s.request(replica, limit, work) {
				mu.Lock()
				defer mu.Unlock()
				finished = append(finished, work)
			}
		})
		time.Sleep(time.Duration(2 * random.Float64() * float64(meanGap)))
	}
	calls.Wait()
	return finished
}

// For 30 s, three times as many calls come as can be served.
func TestWorkIsFinishedInAnOverload(t *testing.T) {
	t.Parallel()
	const work, capacity = 200 * time.Millisecond, 150 // of one slot
	for name, tc := range map[string]struct {
		do    doFunc
		slots int
	}{"Do": {withDo, 1}, "DoAll": {withDoAll, 1}, "DoAny": {withDoAny(2), 2}} {
		for _, replicas := range []int{1, 4} {
			t.Run(fmt.Sprint(name, " on ", replicas), func(t *testing.T) {
				t.Parallel()
				inService(t, replicas, func(s *service) {
					s.do = tc.do
					calls := slices.Repeat([]time.Duration{work}, 3*capacity*tc.slots)
					got := len(s.stream(work/3/time.Duration(tc.slots), 15*work, calls))
					if want := capacity * tc.slots * 9 / 10; got < want {
						s.Errorf("%d calls finished, want at least %d", got, want)
					}
				})
			})
		}
	}
}

// For a minute, a call comes each 140 ms. Two of seven hang until their deadlines, and the others
// take 5 ms. More time saves no hanging call, and in the order of arrival the quick ones all fit.
func TestQuickCallsFinishBesideHangingOnes(t *testing.T) {
	t.Parallel()
	const quick, hangs = 5 * time.Millisecond, time.Hour
	calls := slices.Repeat([]time.Duration{quick, quick, hangs, quick, quick, quick, hangs}, 60)
	for name, tc := range map[string]struct {
		replicas int
		work     []time.Duration
		want     int // of 300
	}{
		"on one replica":      {1, calls, 280},
		"on three replicas":   {3, calls, 280},
		"after one long call": {1, slices.Concat([]time.Duration{2 * time.Second}, calls), 150},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inService(t, tc.replicas, func(s *service) {
				got := s.stream(140*time.Millisecond, 5*time.Second, tc.work)
				if len(got) < tc.want {
					s.Errorf("%d calls finished, want at least %d", len(got), tc.want)
				}
			})
		})
	}
}

// For 40 s, three calls of 1 s come each second, and twelve of 2 ms. Most calls finish in the order
// of arrival, but hardly any of the long ones.
func TestQuickCallsDoNotHideAnOverload(t *testing.T) {
	t.Parallel()
	const quick, long = 2 * time.Millisecond, time.Second
	inService(t, 3, func(s *service) {
		got := s.stream(time.Second/15, 10*time.Second,
			slices.Repeat([]time.Duration{quick, quick, long, quick, quick}, 120))
		got = slices.DeleteFunc(got, func(work time.Duration) bool { return work == quick })
		if len(got) < 33 {
			s.Errorf("%d long calls finished, want at least 33 of the 50 that fit", len(got))
		}
	})
}

// A visit is one call of a scene. Its times are in milliseconds after the scene's start.
type visit struct {
	name           string
	at, until      int // a zero until is a distant deadline
	work           int
	onOtherReplica bool
}

// play makes the calls, and returns the names of those that finished, in that order.
func (s *service) play(visits []visit) (finished []string) {
	const ms, distant = time.Millisecond, 1_000_000
	var mu sync.Mutex
	var calls sync.WaitGroup
	for _, v := range visits {
		calls.Go(func() {
			time.Sleep(time.Duration(v.at) * ms)
			replica, limit := 0, time.Duration(cmp.Or(v.until, distant)-v.at)*ms
			if v.onOtherReplica {
				replica = 1
			}
			if s.request(replica, limit, time.Duration(v.work)*ms) && v.name != "" {
				mu.Lock()
				defer mu.Unlock()
				finished = append(finished, v.name)
			}
		})
	}
	calls.Wait()
	return finished
}

// In each scene, "old" and then "new" wait while other turns end. The order shows whether "old"
// has queued anew.
func TestWhichCallsQueueAnew(t *testing.T) {
	t.Parallel()
	// The holder is slow. The next call waits for 10 s, and is cut after 0.5 s: the need is 4 s.
	slow := visit{work: 10_000}
	slight := visit{at: 10, until: 10_500, work: 1000}
	// After a slow holder on another replica, this replica has finished only the scene's own calls.
	away, quick := visit{work: 10_000, onOtherReplica: true}, visit{at: 5, work: 1}
	ordinary := repeated(3, visit{at: 5, work: 100})
	// cuts returns calls that are cut one after the other, each 0.1 s later.
	cuts := func(n int) (visits []visit) {
		for i := range n {
			visits = append(visits, visit{at: 10 + i, until: 10_500 + 100*i, work: 1000})
		}
		return visits
	}
	old := func(until int) visit { return visit{name: "old", at: 5000, until: until, work: 100} }
	newer := visit{name: "new", at: 6000, work: 100}
	inOrder, overtaken := []string{"old", "new"}, []string{"new", "old"}
	for name, tc := range map[string]struct {
		visits []visit
		want   []string
	}{
		"a slight turn is an overload": {[]visit{slow, slight, old(14_000), newer}, overtaken},
		"a late call is overtaken on the nodes too": {[]visit{slow, slight, old(14_000),
			{at: 5500, work: 100, onOtherReplica: true},
			{name: "new", at: 6000, work: 100, onOtherReplica: true}}, overtaken},
		"a late call gets a lock that no other wants": {
			[]visit{slow, slight, old(11_000)}, []string{"old"}},
		"a call queues anew only once": {[]visit{slow, slight, old(14_000), {at: 6000, work: 1000},
			{name: "new", at: 11_000, work: 100}}, inOrder},
		"a call becomes late while it asks the nodes": {[]visit{slow, slight,
			{at: 20, work: 3000, onOtherReplica: true}, old(16_000), newer}, overtaken},
		"the need grows in steps": {[]visit{slow, slight, old(15_000), newer}, inOrder},
		"one longer cut turn is no overload": {
			[]visit{slow, {at: 10, until: 11_000, work: 2000}, old(12_000), newer}, inOrder},
		"a second cut turn is an overload": {[]visit{slow, {at: 10, until: 11_000, work: 2000},
			{at: 20, until: 12_000, work: 2000}, old(18_000), newer}, overtaken},
		"the need is at most the turn and half of its wait": {[]visit{slow,
			{at: 10, until: 11_000, work: 2000}, {at: 20, until: 12_000, work: 2000}, old(19_000),
			newer}, inOrder},
		"work that outlasts its wait was not cut by the wait": {[]visit{slow,
			{at: 10, until: 11_000, work: 2000}, {at: 20, until: 25_000, work: 20_000}, old(26_000),
			newer}, inOrder},
		"a later single cut turn ends the overload": {[]visit{slow, slight, {at: 20, work: 2000},
			{at: 11_000, until: 19_000, work: 9000, onOtherReplica: true},
			{at: 30}, {at: 12_010, until: 24_000, work: 9000}, {at: 12_015},
			{name: "old", at: 12_020, until: 25_000, work: 100},
			{name: "new", at: 12_030, work: 100}}, inOrder},
		"finished turns lower the need": {append(repeated(8, visit{at: 20, work: 10}),
			slow, slight, old(14_000), newer), inOrder},
		"quick turns do not end the overload": {[]visit{slow, {at: 5, work: 1}, slight,
			{at: 20, work: 1}, {at: 30}, old(12_000), newer}, overtaken},
		"a short call heeds no old cut": {[]visit{slow, slight, {at: 20, work: 10_000}, {at: 30},
			{name: "old", at: 20_000, until: 21_000, work: 100},
			{name: "new", at: 20_100, work: 100}}, inOrder},
		"late calls without a turn lower the need": {
			append(repeated(4, visit{at: 11_000, until: 14_000}), slow, slight,
				visit{at: 20, work: 2000, onOtherReplica: true}, visit{at: 30, until: 16_000},
				visit{name: "old", at: 11_100, until: 15_500, work: 100},
				visit{name: "new", at: 11_200, work: 100}), inOrder},
		"late calls that have seen a turn keep the need": {
			append(repeated(4, visit{at: 20, until: 14_000}), slow, slight, old(14_000), newer),
			overtaken},
		"a quick turn outweighs two overlong cuts": {
			append(cuts(2), away, quick, old(11_000), newer), inOrder},
		"a quick turn does not outweigh three": {
			append(cuts(3), away, quick, old(11_000), newer), overtaken},
		"many quick turns do not outweigh seventeen": {slices.Concat(cuts(17), repeated(12, quick),
			[]visit{away, old(12_400), newer}), overtaken},
		"a cut that is a little longer than the work counts": {
			[]visit{away, {at: 5, work: 220}, slight, old(12_000), newer}, overtaken},
		"a quick turn after a long one makes no cut overlong": {
			[]visit{away, {at: 4, work: 300}, quick, slight, old(11_500), newer}, overtaken},
		"an overlong cut explains three short ones": {
			slices.Concat(cuts(4), ordinary, []visit{away, old(11_200), newer}), inOrder},
		"an overlong cut does not explain four": {
			slices.Concat(cuts(5), ordinary, []visit{away, old(11_200), newer}), overtaken},
		"two overlong cuts explain five short ones": {slices.Concat(slices.Delete(cuts(9), 1, 3),
			ordinary, []visit{away, old(11_600), newer}), inOrder},
		"an overlong cut ends the overload": {[]visit{away, slight, {at: 20, work: 1},
			{at: 30, until: 15_000, work: 9000}, {at: 40}, old(17_000), newer}, inOrder},
	} {
		for method, do := range map[string]doFunc{"Do": withDo, "DoAny": withDoAny(1)} {
			t.Run(method+"/"+name, func(t *testing.T) {
				t.Parallel()
				inService(t, 2, func(s *service) {
					s.do = do
					s.wantFinished(tc.visits, tc.want)
				})
			})
		}
	}
}

// DoAll wins "k" after 10 s, and then waits for "l" until its deadline. With work in place of that
// wait, it would be a slight turn.
func TestADoAllWithoutWorkIsNoOverload(t *testing.T) {
	t.Parallel()
	inService(t, 2, func(s *service) {
		if _, err := s.replicas[1].Lock(s.Context(), "l"); err != nil {
			s.Fatal(err)
		}
		var call sync.WaitGroup
		defer call.Wait()
		call.Go(func() {
			time.Sleep(10 * time.Millisecond)
			s.WantErr(withDoAll(s.WithTimeout(10_490*time.Millisecond), s.replicas[0], workFor(0)),
				redlock.ErrHeld, context.DeadlineExceeded)
		})
		s.wantFinished([]visit{{work: 10_000}, {name: "old", at: 5000, until: 14_000, work: 100},
			{name: "new", at: 6000, work: 100}}, []string{"old", "new"})
	})
}

func (s *service) wantFinished(visits []visit, want []string) {
	if got := s.play(visits); !slices.Equal(got, want) {
		s.Errorf("finished %q, want %q", got, want)
	}
	if n := s.replicas[0].WaitQueues(); n != 0 {
		s.Errorf("%d wait queues are left", n)
	}
}

// The second call is cut short at 10.5 s. The third is then late, and queues anew behind the
// fourth, which takes 10 s. The client closes at 13 s.
func TestALateCallEndsLikeAnyOther(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for name, tc := range map[string]struct {
		limit, maxWait, took time.Duration
		want                 []error
	}{
		"deadline": {7000 * ms, time.Hour, 7000 * ms,
			[]error{redlock.ErrHeld, context.DeadlineExceeded}},
		"WithMaxWait": {9000 * ms, 6000 * ms, 6000 * ms, []error{redlock.ErrHeld}},
		"Close":       {9000 * ms, time.Hour, 8000 * ms, []error{redlock.ErrClosed}},
	} {
		for method, do := range map[string]doFunc{"Do": withDo, "DoAny": withDoAny(1)} {
			t.Run(method+"/"+name, func(t *testing.T) {
				t.Parallel()
				inService(t, 1, func(s *service) {
					s.do = do
					var others sync.WaitGroup
					defer others.Wait()
					others.Go(func() {
						s.play([]visit{{work: 10_000}, {at: 10, until: 10_500, work: 1000},
							{at: 6000, work: 10_000}})
					})
					others.Go(func() {
						time.Sleep(13 * time.Second)
						_ = s.replicas[0].Close()
					})
					time.Sleep(5 * time.Second)
					began := time.Now()
					s.WantErr(do(s.WithTimeout(tc.limit), s.replicas[0], workFor(0),
						redlock.WithMaxWait(tc.maxWait)), tc.want...)
					s.WantTook(began, tc.took, tc.took+20*ms)
				})
			})
		}
	}
}

func repeated(n int, v visit) []visit { return slices.Repeat([]visit{v}, n) }

// A call comes every 35 ms, and needs 40 ms for its eight names alone. So the oldest call runs out
// of time before its work is called.
func TestDoAllFinishesWorkAlthoughItsLaterNamesTakeTime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		nodes := redlocktest.Start(t, 1)
		nodes.Node(0).Delay(5 * time.Millisecond)
		client, err := nodes.Client(redlock.Config{})
		if err != nil {
			t.Fatal(err)
		}
		names := redlock.Slots("k", 8)
		var finished atomic.Int32
		var calls sync.WaitGroup
		for range 300 {
			time.Sleep(35 * time.Millisecond)
			calls.Go(func() {
				ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
				defer cancel()
				_ = client.DoAll(ctx, names, func(ctx context.Context, _ []*redlock.Lock) error {
					if clock.Sleep(ctx, 100*time.Millisecond) {
						finished.Add(1)
					}
					return nil
				})
			})
		}
		calls.Wait()
		if got := finished.Load(); got < 60 {
			t.Errorf("%d calls have finished, want at least 60 of the 85 that fit", got)
		}
	})
}
