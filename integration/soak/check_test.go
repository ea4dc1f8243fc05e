package main

import (
	"strings"
	"testing"
	"time"
)

var noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

func after(seconds float64) time.Time {
	return noon.Add(time.Duration(seconds * float64(time.Second)))
}

// ran returns the run record of the tick at the given second after noon.
func ran(second float64, replica string, token uint64) record {
	return record{Kind: kindRun, Replica: replica, At: after(second).UnixMilli(), Token: token,
		receivedAt: after(second + 0.02)}
}

// refused returns a record that tick 1 was not run, written at the end of its Grace.
func refused(replica, why, holder string, silent ...int) record {
	return record{Kind: kindRefused, Replica: replica, At: after(1).UnixMilli(), Why: why,
		Holder: holder, Text: why, silentNodes: silent, receivedAt: after(2)}
}

// receivedAt returns r with another time of arrival.
func receivedAt(second float64, r record) record {
	r.receivedAt = after(second)
	return r
}

// caughtUp turns r into a catch-up run that starts at the given second.
func caughtUp(second float64, r record) record {
	r.Late = true
	return receivedAt(second, r)
}

// nodeFault and replicaFault return a fault between two times, in seconds after noon.
func nodeFault(from, to float64, nodes ...int) fault {
	return fault{name: "frozen", replica: -1, nodes: nodes, from: after(from), to: after(to)}
}

func replicaFault(from, to float64, process string, change func(*fault)) fault {
	f := fault{name: "fault", replica: 1, process: process, from: after(from), to: after(to)}
	change(&f)
	return f
}

// stallsAt returns a stall for each of the nodes.
func stallsAt(second float64, nodes ...int) (stalls []stall) {
	for _, n := range nodes {
		stalls = append(stalls, stall{node: n, from: after(second), to: after(second + 0.6)})
	}
	return stalls
}

func stopped(f *fault) { f.stops = true }
func cutOff(f *fault)  { f.network = true }
func skewed(*fault)    {}

func TestCheckTicks(t *testing.T) {
	t.Parallel()
	first := ran(0, "web-1.1", 1)
	withFirst := func(r record) []record { return []record{first, r} }
	takenBy2 := withFirst(refused("web-1.1", taken, "web-2.1"))
	const none = "12:00:01 did not run"
	for name, tc := range map[string]struct {
		records []record
		fault   fault
		stalls  []stall
		want    string // part of the only violation; empty if there must be none
		why     string // part of the accepted reason for the miss
	}{
		"all once": {records: []record{first, ran(1, "web-2.1", 2)}},
		"one twice": {records: []record{first, ran(1, "web-2.1", 2), ran(1, "web-1.1", 3)},
			want: "ran twice"},
		"a token that falls": {records: []record{ran(0, "web-1.1", 5), ran(1, "web-2.1", 4)},
			want: "has token 4"},
		"one caught up after the next": {records: []record{caughtUp(1.5, ran(0, "web-1.1", 5)),
			ran(1, "web-2.1", 4)}},
		"skipped for a late run": {records: []record{first, caughtUp(0.95, ran(-5, "web-1.1", 2)),
			refused("web-2.1", skipped, "web-1.1")}, why: "started to run 11:59:55"},
		"skipped for a run that did not begin": {
			records: withFirst(refused("web-1.1", skipped, "web-2.1")),
			fault:   replicaFault(-1, 1, "web-2.1", stopped), why: "found the run lock of web-2.1"},
		"not a scheduled time": {records: []record{first, ran(1, "web-2.1", 2),
			ran(1.5, "web-2.1", 3)},
			want: "12:00:01.500 ran"},
		"one twice, before what is counted": {records: []record{ran(-1, "web-1.1", 1),
			ran(-1, "web-2.1", 2), ran(0, "web-1.1", 3), ran(1, "web-2.1", 4)},
			want: "ran twice"},
		"one before it was due": {records: []record{first, receivedAt(0.5, ran(1, "web-3.1", 2))},
			want: "12:00:01 ran on web-3.1, 500ms before it was due"},
		"nothing was wrong": {records: takenBy2, want: none},
		"no replica recorded a reason": {records: []record{first},
			fault: replicaFault(1, 3, "web-2.1", stopped), want: "recorded: nothing"},

		"its winner was stopped": {records: takenBy2,
			fault: replicaFault(1, 3, "web-2.1", stopped),
			why:   "web-1.1 recorded that web-2.1 had committed it"},
		"its claimer was stopped": {records: withFirst(refused("web-1.1", undecided, "web-2.1")),
			fault: replicaFault(1.1, 3, "web-2.1", stopped), why: "web-2.1 had claimed it"},
		"another replica was stopped": {records: takenBy2,
			fault: replicaFault(1, 3, "web-3.1", stopped), want: none},
		"the winner's previous process was stopped": {
			records: withFirst(refused("web-1.1", taken, "web-2.2")),
			fault:   replicaFault(1, 3, "web-2.1", stopped), want: none},
		"the winner had been stopped long before": {records: takenBy2,
			fault: replicaFault(0, 0.5, "web-2.1", stopped), want: none},
		"the winner was stopped long after": {records: takenBy2,
			fault: replicaFault(2.5, 4, "web-2.1", stopped), want: none},
		"the winner's clock was wrong": {records: takenBy2,
			fault: replicaFault(1, 3, "web-2.1", skewed), want: none},
		"the winner was cut off before": {records: takenBy2,
			fault: replicaFault(-1, 3, "web-2.1", cutOff), why: "web-2.1 had committed it"},

		"three nodes failed": {records: withFirst(refused("web-1.1", undecided, "", 0, 1, 2)),
			fault: nodeFault(0.5, 3, 0, 1, 2), why: "no vote from nodes 1, 2, 3"},
		"three nodes failed, others were silent": {
			records: withFirst(refused("web-1.1", undecided, "", 2, 3, 4)),
			fault:   nodeFault(0.5, 3, 0, 1, 2), want: none},
		"two nodes failed": {records: withFirst(refused("web-1.1", undecided, "", 0, 1)),
			fault: nodeFault(0.5, 3, 0, 1), want: none},
		"two nodes failed that may have another claim": {
			records: withFirst(refused("web-1.1", undecided, "web-2.1", 0, 1)),
			fault:   nodeFault(0.5, 3, 0, 1),
			why:     "saw claims of web-2.1, and no reply from nodes 1, 2"},
		"three nodes failed after they gave no vote": {
			records: withFirst(receivedAt(1.4, refused("web-1.1", undecided, "", 0, 1, 2))),
			fault:   nodeFault(1.5, 3, 0, 1, 2), want: none},
		"three nodes had failed long before": {
			records: withFirst(refused("web-1.1", undecided, "", 0, 1, 2)),
			fault:   nodeFault(-9, -6, 0, 1, 2), want: none},

		"the machine was too slow for three nodes": {
			records: withFirst(refused("web-1.1", undecided, "", 0, 1, 2)),
			stalls:  stallsAt(1.1, 0, 1, 2),
			why:     "a PING to node 3 took 600ms, from 12:00:01.1"},
		"two nodes failed, and the machine was too slow for another": {
			records: withFirst(refused("web-1.1", undecided, "", 0, 1, 2)),
			fault:   nodeFault(0.5, 3, 0, 1),
			stalls:  stallsAt(1.1, 2), why: "a PING to node 3 took"},
		"the machine was too slow for two nodes": {
			records: withFirst(refused("web-1.1", undecided, "", 0, 1, 2)),
			stalls:  stallsAt(1.1, 0, 1),
			want:    none},
		"two nodes were frozen, and answered late": {
			records: withFirst(refused("web-1.1", undecided, "", 0, 1, 1)),
			fault:   nodeFault(1, 3, 0, 1),
			stalls:  stallsAt(1.1, 0, 1), want: none},
		"the machine was too slow for two nodes, of which one is named twice": {
			records: withFirst(refused("web-1.1", undecided, "", 0, 1, 1)),
			stalls:  stallsAt(1.1, 0, 1),
			want:    none},
		"the machine was too slow for others": {
			records: withFirst(refused("web-1.1", undecided, "", 0, 1, 2)),
			stalls:  stallsAt(1.1, 0, 3, 4),
			want:    none},
		"the machine was too slow later": {
			records: withFirst(refused("web-1.1", undecided, "", 0, 1, 2)),
			stalls:  stallsAt(2.5, 0, 1, 2),
			want:    none},

		"skipped, the run's replica was stopped": {
			records: withFirst(refused("web-2.1", skipped, "web-1.1")),
			fault:   replicaFault(0, 3, "web-1.1", stopped),
			why:     "web-2.1 found the run lock of web-1.1, which ran 12:00:00"},
		"skipped, and the holder never ran": {
			records: withFirst(refused("web-2.1", skipped, "web-3.1")),
			fault:   replicaFault(0, 3, "web-3.1", stopped), want: none},
		"skipped, another was stopped": {records: withFirst(refused("web-2.1", skipped, "web-1.1")),
			fault: replicaFault(0, 3, "web-3.1", stopped), want: none},
		"skipped, three nodes could not release the lock": {
			records: withFirst(refused("web-2.1", skipped, "web-1.1")),
			fault:   nodeFault(0, 0.9, 0, 1, 2), why: "found the run lock"},
		"skipped, the run's replica was stopped long after it": {
			records: []record{ran(-9, "web-1.1", 1), ran(0, "web-3.1", 2),
				refused("web-2.1", skipped, "web-1.1")},
			fault: replicaFault(0.5, 3, "web-1.1", stopped), want: none},
		"skipped, three nodes failed later": {
			records: withFirst(receivedAt(1.2, refused("web-2.1", skipped, "web-1.1"))),
			fault:   nodeFault(1.5, 3, 0, 1, 2), want: none},
		"skipped, two nodes failed": {
			records: withFirst(refused("web-2.1", skipped, "web-1.1")),
			fault:   nodeFault(0, 0.9, 0, 1), want: none},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			res := checkTicks(noon, after(2), tc.records, []fault{tc.fault}, tc.stalls)
			accepted := tc.want == ""
			if (accepted && len(res.violations) > 0) ||
				(!accepted && (len(res.violations) != 1 ||
					!strings.Contains(res.violations[0], tc.want))) {
				t.Errorf("got %q, want %q", res.violations, tc.want)
			}
			if tc.why == "" {
				return
			}
			if len(res.missed) != 1 || !strings.Contains(res.missed[0].detail, tc.why) ||
				!strings.Contains(res.missed[0].detail, tc.fault.name) {
				t.Errorf("got %v, want %q and the fault", res.missed, tc.why)
			}
		})
	}
}

// A frozen node replies late, which says nothing about the machine.
func TestStallsOfFaultyNodesAreIgnored(t *testing.T) {
	t.Parallel()
	faults := []fault{nodeFault(1, 3, 0, 1)}
	stalls := append(stallsAt(2, 0, 4), stallsAt(5, 1)...)
	res := checkTicks(noon, noon, nil, faults, stalls)
	if len(res.stalls) != 2 || res.stalls[0].node != 4 || res.stalls[1].node != 1 {
		t.Errorf("got %+v, want the stalls of node 4, and of node 1 after its fault", res.stalls)
	}
}

func TestTimelineHasEveryRunAndEveryFault(t *testing.T) {
	t.Parallel()
	records := []record{ran(0, "web-1.1", 1), caughtUp(9, ran(2, "web-3.2", 2)),
		refused("web-1.1", undecided, "", 0, 1, 2)}
	faults := []fault{nodeFault(0.5, 3, 0, 1, 2), replicaFault(4, 5, "web-2.1", stopped)}
	until := after(2*bandDuration.Seconds() + 3)
	res := checkTicks(noon, until, records, faults, nil)
	got := string(timeline(noon, until, faults, res))
	for text, times := range map[string]int{
		"<circle": 3, "<rect": 1 + 3 + 1, "web-1.1 ran 12:00:00": 1, "web-3.2 ran 12:00:02 late": 1,
		"no vote from nodes 1, 2, 3": 1, ">A</text>": 1, ">B</text>": 1, "replica: fault</text>": 1,
		">node 5</text>": 3, "NaN": 0,
	} {
		if n := strings.Count(got, text); n != times {
			t.Errorf("%q is there %d times, want %d", text, n, times)
		}
	}
}
