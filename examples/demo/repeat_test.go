package main

import (
	"testing"
	"time"
)

func TestOnlyAnUnfinishedRunIsRepeated(t *testing.T) {
	t.Parallel()
	finished, again := ran(prices, 0, "web-1", 1), delayed(15*time.Second, ran(prices, 0, "web-2", 2))
	killed := finished[:1]
	hit := func(kind, target string) fault { return fault{kind: kind, target: target, from: start} }
	var starts []entry
	for token := range uint64(maxStarts + 1) {
		starts = append(starts, ran(prices, 0, "web-1", token+1)[0])
	}
	action := []entry{{received: second(1), Kind: "action", Job: prices.name}}
	for name, tc := range map[string]struct {
		records []entry
		faults  []fault

		recovery, remark, violation string
	}{
		"finished": {records: finished},
		"interrupted and repeated": {records: join(killed, again),
			recovery: "interrupted on web-1; web-2 repeated it 15s later"},
		"never repeated":                 {records: killed, violation: "not repeated"},
		"interrupted again near the end": {records: join(killed, again[:1]), remark: "the demo ended"},
		"canceled by the user":           {records: join(killed, action)},
		"wiped, but its replica remembers it": {records: killed,
			faults: []fault{hit("wipe", "nodes")}, violation: "not repeated"},
		"wiped, and its replica is gone": {records: killed,
			faults: []fault{hit("wipe", "nodes"), hit("kill", "web-1")}, remark: "both failed"},
		"finished and repeated": {records: join(finished, again), violation: "ran on"},
		"finished, and another replica died": {records: join(finished, again),
			faults: []fault{hit("kill", "web-3")}, violation: "ran on"},
		"finished as its replica died": {records: join(finished, again),
			faults: []fault{hit("kill", "web-1")}, remark: "lost its result"},
		"finished before the wipe": {records: join(finished, again),
			faults: []fault{hit("wipe", "nodes")}, remark: "lost its result"},
		"the same token": {records: join(killed, ran(prices, 0, "web-2", 1)), violation: "ran on"},
		"five starts":    {records: starts[:maxStarts]},
		"six starts":     {records: starts, violation: "ran on"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			oneTick := prices
			oneTick.every = time.Minute
			v := check([]job{oneTick}, start, second(30), tc.records, tc.faults)
			wantOnly(t, "recoveries", v.recoveries, tc.recovery)
			wantOnly(t, "remarks", v.remarks, tc.remark)
			wantOnly(t, "violations", v.violations, tc.violation)
		})
	}
}

func TestARepeatMayFollowNewerTicksAndDisplaceOne(t *testing.T) {
	t.Parallel()
	again := delayed(5500*time.Millisecond, ran(prices, 0, "web-2", 3))
	again[0].Again = true
	records := join(ran(prices, 0, "web-1", 1)[:1], ran(prices, 3, "web-2", 2), again,
		refused(prices, 6, "web-3", "skipped"))
	wantOnly(t, "violations", check([]job{prices}, start, second(9), records, nil).violations, "")
}
