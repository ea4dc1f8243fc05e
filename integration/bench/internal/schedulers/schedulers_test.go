package schedulers

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/integration/internal/postgres"
	"github.com/quorumlock/quorumlock/internal/testing/long"
)

func TestTicksAreCountedByOutcome(t *testing.T) {
	t.Parallel()
	e := func(kind string, tick, value int64) event { return event{kind, tick, value, nil} }
	for name, tc := range map[string]struct {
		events []event
		want   Tally // of the ticks 10, 11 and 12
	}{
		"ticks without a run are lost in silence": {nil, Tally{Lost: 3, Silent: 3}},
		"other ticks and events are ignored": {
			[]event{e(started, 9, 1), e(started, 13, 1), e(ready, 10, 0), e(lead, 10, 0)},
			Tally{Lost: 3, Silent: 3}},
		"a second start counts once and has no delay": {
			[]event{e(started, 10, 5), e(started, 10, 7), e(started, 10, 8), e(ended, 10, 0)},
			Tally{Twice: 1, Repeats: 2, Lost: 2, Silent: 2, Delays: []time.Duration{5}}},
		"an interrupted run is lost unless it is retained": {
			[]event{e(started, 10, 1), e(started, 11, 2), e(retained, 11, 0), e(reported, 12, 0)},
			Tally{Lost: 2, Silent: 1, Retained: 1, Delays: []time.Duration{1, 2}}},
		"with a transaction, the commits count": {
			[]event{e(started, 10, 1), e(started, 10, 1), e(committed, 10, 0), e(started, 11, 2),
				e(started, 11, 2), e(committed, 11, 0), e(committed, 11, 0), e(started, 12, 3)},
			Tally{Twice: 1, Repeats: 1, RolledBack: 1, Lost: 1, Silent: 1,
				Delays: []time.Duration{1, 2, 3}}},
		"a skipped tick is not silent, and uses up no report": {
			[]event{e(skipped, 11, 0), e(reported, 12, 1)}, Tally{Lost: 3, Skipped: 1}},
		"a tick that finishes after a skip is not skipped": {
			[]event{e(skipped, 11, 0), e(ended, 11, 0)}, Tally{Lost: 2, Silent: 2}},
		"a report of a finished tick covers no other": {
			[]event{e(ended, 11, 0), e(reported, 11, 0)}, Tally{Lost: 2, Silent: 2}},
		"a report covers only as many earlier ticks as it counts": {
			[]event{e(reported, 12, 1)}, Tally{Lost: 3, Silent: 1}},
		"earlier ticks are those without a run or a report": {
			[]event{e(reported, 13, 1), e(reported, 12, 0), e(ended, 11, 0)}, Tally{Lost: 2}},
	} {
		tc.want.Ticks = 3
		if got := count(tc.events, 10, 3); !reflect.DeepEqual(got, tc.want) {
			t.Errorf("%s: got %+v, want %+v", name, got, tc.want)
		}
	}
}

func TestARepeatedTickOfQuorumlockIsAnError(t *testing.T) {
	t.Parallel()
	for c, want := range map[struct{ library, kind string }]bool{
		{quorumlock, started}: true, {once, committed}: true, {newScheduler, started}: true,
		{once, started}: false, {gocron, started}: false, {repeating, started}: false,
	} {
		s := &service{scheduler: scheduler{library: c.library}, err: errors.New("a later failure"),
			stored: []event{{kind: c.kind, tick: 10}, {kind: c.kind, tick: 10}}}
		if err := checkOnce([]*service{s}); (err != nil) != want {
			t.Errorf("%v: got %v, want an error: %v", c, err, want)
		}
	}
}

func TestNoServiceIsDueWhileAnotherStartsOrEndsARun(t *testing.T) {
	t.Parallel()
	services := slices.DeleteFunc(newServices("", time.Unix(1000, 5)), (*service).isDBOS)
	var times []time.Duration
	for _, s := range services {
		due := time.Duration(s.first.Nanosecond())
		times = append(times, due, (due+runTime)%time.Second)
	}
	slices.Sort(times)
	for i := 1; i < len(times); i++ {
		if times[i]-times[i-1] < 15*time.Millisecond {
			t.Errorf("%v and %v are less than 15 ms apart", times[i-1], times[i])
		}
	}
}

func TestTheLastRowsOfTheProgramAddUpEachColumn(t *testing.T) {
	t.Parallel()
	services := newProgramServices("", "")
	for _, s := range services { // the first quiet period starts twice, and the next is reported
		s.stored = []event{{kind: started, tick: 10}, {kind: started, tick: 10},
			{kind: ended, tick: 10}, {kind: reported, tick: 11}}
		if s.scheduler.nodes > 1 {
			s.stored = append(s.stored, event{kind: skipped, tick: 12}, event{kind: ended, tick: 13})
		}
	}
	table := programTable("")
	addProgramRows(&table, services, 10, 10+quietPeriods)
	var got []string
	for _, row := range table.Rows[len(table.Rows)-4:] {
		got = append(got, strings.Join(row, "|"))
	}
	want := []string{"all|both|80|10 / 70|10 / 70|10 / 70|10 / 60|10 / 60",
		"unfinished: skipped||||0|0|10|",
		"unfinished: unreported|||no reports|60|60|40|no reports",
		"none|crontab, 1 ms|32|4 / 28|4 / 28|4 / 28|4 / 24|4 / 24"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// terminableReplica ignores its input, and prints an event when it gets SIGTERM.
const terminableReplica = `#!/bin/sh
trap 'echo terminated 0 0; exit 0' TERM
echo ready 0 0
while :; do sleep 0.1; done
`

func TestADeployTerminatesAllReplicasBeforeItStartsNewOnes(t *testing.T) {
	t.Parallel()
	long.Processes(t)
	s := &service{program: writeProgram(t, terminableReplica)}
	s.group.Decode = decode
	t.Cleanup(s.group.Kill)
	if err := s.addReplicas(t.Context()); err != nil {
		t.Fatal(err)
	}
	const deploys = 2 // the second one also finds replicas that have exited
	for range deploys {
		if err := s.recreateReplicas(t.Context(), 0); err != nil {
			t.Fatal(err)
		}
	}
	var got []string
	for _, e := range s.recorded() {
		got = append(got, e.kind)
	}
	starts := slices.Repeat([]string{ready}, replicas)
	stops := slices.Repeat([]string{"terminated"}, replicas)
	want := slices.Concat(starts, stops, starts, stops, starts)
	if !slices.Equal(got, want) {
		t.Errorf("got events %q, want %q", got, want)
	}
}

// writeProgram returns the path of an executable file with the given text.
func writeProgram(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "replica")
	if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestRowsThatWereNotMeasuredSaySo(t *testing.T) {
	t.Parallel()
	services := newServices("", time.Unix(1000, 0))
	for _, s := range services {
		s.stored = []event{{kind: started, tick: 1000, value: 25e5}, {kind: ended, tick: 1000}}
		if s.scheduler.library == river {
			s.err = postgres.ErrNotInstalled
		}
	}
	services[0].err = errors.New("broken")
	r := Result{rows: tallyRows(services, 1000, 2000)}
	var got []string
	for _, row := range r.Table().Rows {
		got = append(got, strings.TrimRight(strings.Join(row, "|"), "|"))
	}
	for _, want := range []string{
		"none|quorumlock, five nodes|136|0|132|132|0|0|2.5 ms|2.5 ms",
		"none|River|not measured: no PostgreSQL",
		"leader killed|River|not measured: no PostgreSQL",
		"runner killed|quorumlock, five nodes|failed",
		"rolling deploy|gocron-redis-lock|25|0|25|25|0|0",
	} {
		if !slices.Contains(got, want) {
			t.Errorf("no row %q in:\n%s", want, strings.Join(got, "\n"))
		}
	}
	if got := r.Failures(); len(got) != 6 || !strings.HasSuffix(got[0], ": broken") {
		t.Errorf("got failures %q, want one for each failed service", got)
	}
}
