package schedule

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

// If a claim was won and the nodes refused the commit, the error must show the answers to the
// commit.
func TestTextOfARefusedCommit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		nodes := []*fakenode.Node{fakenode.New("n1:1"), fakenode.New("n2:1"), fakenode.New("n3:1")}
		client := clientOn(t, nodes...)
		defer client.Close()
		_, _ = client.TryLock(t.Context(), "meets the nodes")
		time.Sleep(90 * second)
		access := bridge.Open(client)
		a := &claimer{access: access, job: "job", turns: newTurns(access.NodeTimeout), now: time.Now}
		for _, n := range nodes[1:] {
			n.Refuse("NOPERM not for you", "commit")
		}
		// The claim is won by the other two; and one attempt is made: a further one may find what
		// this one has left at the first node.
		nodes[0].Faults().DelayReplies(fakenode.Fixed(10 * time.Millisecond))
		err := a.attempt(t.Context(), tickAt(time.Now()), time.Now().Add(second), true).err
		wantIs(t, err, undecided)
		text := fmt.Sprint(err)
		// As soon as one of two has refused it is certain; the other's answer may be there by then.
		want := regexp.MustCompile(`\(it could not be put on record\).*; nodes? n[23]:1(, n3:1)?: tick: .*NOPERM`)
		if !want.MatchString(text) {
			t.Errorf("got %q, want what was refused and by whom", text)
		}
		if strings.Contains(text, "votes") || strings.Contains(text, "too late") {
			t.Errorf("got %q, want nothing of votes, which were enough, nor of being late", text)
		}
	})
}

// If a replica claims a tick twice, the error says that it was the replica itself, and shows no
// time that is left.
func TestTextOfATickThatIsOnesOwn(t *testing.T) {
	inBubble(t, func(t *testing.T, _ *fleet, a, _, _ *claimer) {
		d := tickAt(time.Now())
		a.gets(t, d)
		_, err := a.claim(t.Context(), d)
		wantIs(t, err, taken)
		if text := fmt.Sprint(err); !strings.HasSuffix(text, "held by a, this client's own identity") {
			t.Errorf("got %q, want it to end with whose tick it is", text)
		}
	})
}

// What users write stays text, also where a log escapes little: names of jobs, errors and panics of
// runs.
func TestTextOfUsersStaysText(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		l := &journal{}
		const bad = "\x1b[2J\u202e\u009b\xff\nend"
		var ended events
		r := f.replica("a", 0, WithLogger(slog.New(slog.NewJSONHandler(l,
			&slog.HandlerOptions{Level: slog.LevelDebug}))), WithObserver(&Observer{Ended: ended.add}))
		broken := errors.New(bad)
		for name, run := range map[string]func(context.Context, Tick) error{
			"fine" + bad:   func(context.Context, Tick) error { return nil },
			"broken" + bad: func(context.Context, Tick) error { return broken },
			"panics" + bad: func(context.Context, Tick) error { panic(bad) },
		} {
			if _, err := r.Add(name, gocron.CronJob("*/90 * * * * *", true), run); err != nil {
				t.Fatal(err)
			}
		}
		r.Start()
		time.Sleep(time.Minute + rest)
		r.cut()
		time.Sleep(2 * time.Minute)
		r.stop()
		for _, line := range l.lines("") {
			if !safetext.IsPlain(line) {
				t.Errorf("got %q, want nothing that a terminal obeys", line)
			}
		}
		if n := len(l.lines("end")); n < 3+3+2 {
			t.Errorf("%d lines name jobs, want warnings, ends of runs, and missed ticks: %q", n,
				l.lines(""))
		}
		for _, e := range ended.all() {
			switch {
			case strings.HasPrefix(e.Tick.Job, "broken") && !errors.Is(e.Err, broken):
				t.Errorf("got %v, want the run's own error", e.Err)
			case strings.HasPrefix(e.Tick.Job, "panics") && !safetext.IsPlain(e.Err.Error()):
				t.Errorf("got %q, want nothing that a terminal obeys", e.Err)
			}
		}
	})
}
