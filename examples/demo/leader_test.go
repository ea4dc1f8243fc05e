package main

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// second returns the time so many seconds after start.
func second(n float64) time.Time { return start.Add(time.Duration(n * float64(time.Second))) }

// delayed returns records that have arrived later.
func delayed(by time.Duration, records []entry) []entry {
	for i := range records {
		records[i].received = records[i].received.Add(by)
	}
	return records
}

func elected(replica string, at float64) []entry {
	return []entry{{replica: replica, received: second(at), Kind: "leader"}}
}

// stalled returns a probe's record of a delay.
func stalled(replica string, from float64, length time.Duration) []entry {
	return []entry{{replica: replica,
		Kind: "slow", At: second(from).UnixMilli(), Late: length.Microseconds()}}
}

// web-1 leads, and has run the first of two ticks. The cases differ in the second.
func TestOnlyTheLeaderRunsItsJob(t *testing.T) {
	t.Parallel()
	on := func(replica string) []entry { return ran(newsletter, 3, replica, 0) }
	kill := func(replica string) []fault {
		return []fault{{kind: "kill", target: replica, from: second(2.5), to: second(4.5)}}
	}
	for name, tc := range map[string]struct {
		records   []entry
		faults    []fault
		violation string
	}{
		"the leader runs it": {records: on("web-1")},
		"every replica runs it": {records: join(on("web-1"), on("web-2"), on("web-3")),
			violation: "ran on web-1, web-2 and web-3"},
		"a change of leader excuses no second run": {records: join(on("web-1"), on("web-2")),
			faults: kill("web-1"), violation: "ran on web-1 and web-2"},
		"a stall beyond the guard excuses one": {
			records: join(on("web-1"), on("web-2"), stalled("web-1", 0, 3*time.Second))},
		"a shorter stall does not": {violation: "ran on",
			records: join(on("web-1"), on("web-2"), stalled("web-1", 2.7, 300*time.Millisecond))},
		"a third replica's stall does not": {violation: "ran on",
			records: join(on("web-1"), on("web-2"), stalled("web-3", 0, 3*time.Second))},
		"missed between two leaders": {faults: kill("web-1")},
		"missed when a standby dies": {faults: kill("web-2"), violation: "did not run"},
		"missed without a fault":     {records: elected("web-2", 3), violation: "did not run"},
	} {
		records := join(elected("web-1", -1), ran(newsletter, 0, "web-1", 0), tc.records)
		v := check([]job{newsletter}, start, second(6), records, tc.faults)
		wantOnly(t, name, v.violations, tc.violation)
	}
}

func TestASuccessorMustTakeTheTickOver(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		records  []entry
		recovery string
		status   int
	}{
		"it does": {records: delayed(time.Second, ran(newsletter, 3, "web-2", 0)),
			recovery: "leader web-1 was killed; web-2 ran it 1s late"},
		"it does not":         {status: 1},
		"the machine is slow": {records: stalled("web-2", 3, time.Second), status: 3},
	} {
		v := (&cluster{records: tc.records, takeovers: []takeover{{second(3), "web-1"}}}).verdict()
		wantOnly(t, name, v.recoveries, tc.recovery)
		if got := v.exitStatus(); got != tc.status {
			t.Errorf("%s: got exit status %d, want %d", name, got, tc.status)
		}
	}
}

func TestASecondTakeoverReplacesOnlyOneThatADelayHasCost(t *testing.T) {
	t.Parallel()
	for want, delays := range map[int][]entry{0: stalled("web-2", 3, time.Second), 1: nil} {
		s := &cluster{records: join(delays, ran(newsletter, 9, "web-3", 0)),
			takeovers: []takeover{{second(3), "web-1"}, {second(9), "web-2"}}}
		if got := s.verdict().exitStatus(); got != want {
			t.Errorf("with %d delays: got exit status %d, want %d", len(delays), got, want)
		}
	}
}

func TestTheTimelineShowsTheLeaderItsDeathAndItsSuccessor(t *testing.T) {
	t.Parallel()
	s := &cluster{from: start, until: second(6),
		faults: []fault{{kind: "kill", target: "web-1", from: second(2.5)}},
		records: join(elected("web-1", -1), elected("web-2", 4),
			delayed(time.Second, ran(newsletter, 3, "web-2", 0)))}
	lane := s.story(second(5), nil).Timeline.Jobs[slices.Index(jobs, newsletter)]
	var got []string
	for _, m := range lane.Terms {
		got = append(got, fmt.Sprintf("%s %v-%v %s", m.Replicas, m.At, m.At+m.Length, m.Status))
	}
	if want := []string{"web-1 0-2.5 killed", "web-2 4-5 "}; !slices.Equal(got, want) {
		t.Errorf("got the terms %q, want %q", got, want)
	}
	if m := lane.Marks[1]; m.FirstStatus != "open" || m.Number != "2" {
		t.Errorf("got the mark %+v, want one that waited, and then ran on 2", m)
	}
}

// On a slow machine, the record of the first takeover can arrive after the second kill.
func TestAKillOfTheLeaderAwaitsItsOwnTakeover(t *testing.T) {
	t.Parallel()
	s := &cluster{records: ran(newsletter, 3, "web-2", 0),
		takeovers: []takeover{{second(3), "web-1"}, {second(9), "web-2"}}}
	if s.wasTakenOver() {
		t.Error("the run of the first tick counts as the takeover of the second")
	}
	s.records = join(s.records, ran(newsletter, 9, "web-3", 0))
	if !s.wasTakenOver() {
		t.Error("the run of the second tick does not count as its takeover")
	}
}
