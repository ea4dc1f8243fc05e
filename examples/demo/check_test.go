package main

import (
	"strings"
	"testing"
	"time"
)

// start begins the period that check examines. All jobs have a tick then.
var start = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

// ran returns the records of one run: its start and, unless it was cut short, its end.
func ran(job job, after int, replica string, token uint64, cut ...bool) []entry {
	at := start.Add(time.Duration(after) * time.Second)
	e := entry{replica: replica, received: at, record: record{
		Kind: "run", Job: job.name, At: at.UnixMilli(), Token: token}}
	if len(cut) > 0 {
		return []entry{e}
	}
	done := e
	done.Kind, done.received = "done", at.Add(job.takes)
	return []entry{e, done}
}

// refused returns a replica's record of a tick that it did not run.
func refused(job job, after int, replica, why string) []entry {
	at := start.Add(time.Duration(after) * time.Second)
	return []entry{{replica: replica, received: at, record: record{
		Kind: "no", Job: job.name, At: at.UnixMilli(), Why: why}}}
}

// requested returns the records of a run of the one-second job that the user asked for. The run
// lasts from 1.9 s to 2.1 s.
func requested(request string, at time.Duration, token uint64) []entry {
	e := entry{replica: "c", received: start.Add(1900 * time.Millisecond), record: record{
		Kind: "run", Job: mail.name, At: start.Add(at).UnixMilli(), Token: token,
		Request: request}}
	done := e
	done.Kind, done.received = "done", start.Add(2100*time.Millisecond)
	return []entry{e, done}
}

func join(parts ...[]entry) (all []entry) {
	for _, p := range parts {
		all = append(all, p...)
	}
	return all
}

// allRan returns the records of five seconds in which every tick ran.
func allRan() [][]entry {
	all := [][]entry{ran(crm, 0, "a", 1)}
	for i := range 5 {
		all = append(all, ran(mail, i, "b", uint64(i+1)))
	}
	return all
}

// without returns allRan's records, but replaces one run of the one-second job with other records.
func without(after int, instead ...[]entry) []entry {
	all := allRan()
	return join(append(append(all[:after+1:after+1], instead...), all[after+2:]...)...)
}

func TestCheck(t *testing.T) {
	t.Parallel()
	kill := fault{kind: "kill", target: "b", from: start.Add(time.Second), to: start.Add(3 * time.Second)}
	wipe := fault{kind: "wipe", from: kill.from, to: kill.to}
	canceled := ran(mail, 2, "b", 3)
	canceled[1].Text = "canceled"
	for name, tc := range map[string]struct {
		records []entry
		faults  []fault

		once, twice, cut, unexplained, strays, badTokens int // of the one-second job

		missed    string // part of the only expected reason; empty if there is none
		violation string // part of the only violation; empty if there is none
	}{
		"everything ran": {records: join(allRan()...), once: 5},
		"the order of records is irrelevant": {
			records: join(allRan()[5], allRan()[4], allRan()[3], allRan()[2], allRan()[1], allRan()[0]), once: 5,
		},
		"twice, on two replicas": {
			records: join(append(allRan(), ran(mail, 2, "c", 3))...), once: 4, twice: 1,
			violation: "ran on b (token 3) and c (token 3)",
		},
		"twice, on one replica": {
			records: join(append(allRan(), ran(mail, 4, "b", 6))...), once: 4, twice: 1,
			violation: "ran on b (token 5) and b (token 6)",
		},
		"twice during a fault": {
			records: join(append(allRan(), ran(mail, 4, "c", 6))...), faults: []fault{kill},
			once: 4, twice: 1, violation: "ran on",
		},
		"missed without a report": {
			records: without(2), faults: []fault{kill}, once: 4, unexplained: 1,
			violation: "replicas said: nothing",
		},
		"missed as taken by a killed replica": {
			records: without(2, refused(mail, 2, "c", "taken")), faults: []fault{kill}, once: 4,
			missed: "its replica failed after taking it (kill b)",
		},
		"missed as taken, without a fault": {
			records: without(2, refused(mail, 2, "c", "taken")), once: 4, unexplained: 1,
			violation: "replicas said: taken",
		},
		"missed as taken long after a fault": {
			records: without(4, refused(mail, 4, "c", "taken")),
			faults:  []fault{{kind: "kill", from: start.Add(-9 * time.Second), to: start}},
			once:    4, unexplained: 1, violation: "replicas said: taken",
		},
		"missed as undecided while nodes were down": {
			records: without(2, refused(mail, 2, "c", "undecided")),
			faults:  []fault{{kind: "node", target: "1", from: start.Add(time.Second)}}, // still active
			once:    4, missed: "too few nodes answered in time (node 1)",
		},
		"missed as undecided without a fault": {
			records: without(2, refused(mail, 2, "c", "undecided")), once: 4, unexplained: 1,
			violation: "replicas said: undecided",
		},
		"missed for another reason": {
			records: without(2, refused(mail, 2, "c", "other"), refused(mail, 2, "d", "late")),
			faults:  []fault{kill}, once: 4, unexplained: 1, violation: "replicas said: late, other",
		},
		"skipped for a run that was cut": {
			records: join(append(append(allRan()[:2:2], ran(mail, 1, "b", 2, true),
				refused(mail, 2, "c", "skipped")), allRan()[4:]...)...),
			faults: []fault{kill}, once: 3, cut: 1, missed: "skipped",
		},
		"skipped, and no run was active": {
			records: without(2, refused(mail, 2, "c", "skipped")), once: 4, unexplained: 1,
			violation: "replicas said: skipped",
		},
		"missed during the wipe": {
			records: without(2), faults: []fault{wipe}, once: 4, missed: reasonWiped,
		},
		"missed after the wipe": {
			records: without(3), faults: []fault{wipe}, once: 4, unexplained: 1,
			violation: "replicas said: nothing",
		},
		"paused": {
			records: without(2, refused(mail, 2, "b", "taken"), refused(mail, 2, "c", "paused")),
			once:    4, missed: "paused",
		},
		"skipped for a manual run": {
			records: without(2, requested("manual run", 1899*time.Millisecond, 9),
				refused(mail, 2, "b", "skipped")),
			once: 4, missed: "skipped",
		},
		"a manual run starts twice": {
			records: join(append(allRan(), requested("manual run", 1899*time.Millisecond, 8),
				requested("manual run", 1899*time.Millisecond, 9))...),
			once: 5, violation: "started twice",
		},
		"a rerun": {records: join(append(allRan(), requested("rerun", 0, 9))...), once: 5},
		"skipped before a rerun started": {
			records: without(1, requested("rerun", 0, 9), refused(mail, 1, "b", "skipped")),
			once:    4, unexplained: 1, violation: "replicas said: skipped",
		},
		"a killed run counts as interrupted, and not as run once": {
			records: without(2, ran(mail, 2, "b", 3, true)), faults: []fault{kill}, once: 4, cut: 1,
		},
		"a canceled run counts as interrupted": {records: without(2, canceled), once: 4, cut: 1},
		"before and after the time that counts": {
			records: join(append(allRan(), ran(mail, -1, "a", 0), ran(mail, 5, "a", 6))...), once: 5,
		},
		"a token that falls": {
			records: without(2, ran(mail, 2, "c", 1)), once: 5, badTokens: 1,
			violation: "has token 1, not above 2 before it",
		},
		"a token that stays": {
			records: without(4, ran(mail, 4, "c", 4)), once: 5, badTokens: 1,
			violation: "has token 4, not above 4 before it",
		},
		"a run outside the schedule": {
			records: join(append(allRan(), []entry{{replica: "c", record: record{Kind: "run",
				Job: mail.name, At: start.UnixMilli() + 4500, Token: 6}}})...),
			once: 5, strays: 1, violation: "which is not in its schedule",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			v := check(jobs[:2], start, start.Add(5*time.Second), tc.records, tc.faults)
			j := v.jobs[0]
			if j.due != 5 || v.jobs[1].due != 1 || v.jobs[1].once != 1 {
				t.Errorf("due %d; of the other job due %d, once %d; want 5, 1, 1",
					j.due, v.jobs[1].due, v.jobs[1].once)
			}
			got := [...]int{j.once, j.twice, j.cut, j.unexplained, j.strays, v.badTokens}
			want := [...]int{tc.once, tc.twice, tc.cut, tc.unexplained, tc.strays, tc.badTokens}
			if got != want {
				t.Errorf("once, twice, cut, unexplained, strays, tokens: got %v, want %v", got, want)
			}
			wantOnly(t, "expected reasons", sortedKeys(j.missed), tc.missed)
			wantOnly(t, "violations", v.violations, tc.violation)
			if v.ok() != (tc.violation == "") {
				t.Errorf("ok is %v", v.ok())
			}
		})
	}
}

// wantOnly checks that got is one text that contains part, or is empty if part is.
func wantOnly(t *testing.T, what string, got []string, part string) {
	t.Helper()
	hasOnlyPart := part != "" && len(got) == 1 && strings.Contains(got[0], part)
	if hasOnlyPart || (part == "" && len(got) == 0) {
		return
	}
	t.Errorf("%s: got %q, want only %q", what, got, part)
}

func TestTheTableShowsInterruptedRunsApart(t *testing.T) {
	t.Parallel()
	records := without(2, ran(mail, 2, "b", 3, true))
	terminal, page := showVerdict(check(jobs[:2], start, start.Add(5*time.Second), records, nil))
	wantTexts(t, "terminal", terminal, "ran once interrupted repeated ran twice", "mail-outbox 5 4 1 0 0 0")
	wantTexts(t, "page", page, "Ran once Interrupted Repeated Ran twice", "mail-outbox 5 4 1 0 0 0")
}

func TestTheTableFitsATerminal(t *testing.T) {
	t.Parallel()
	records := without(2, refused(mail, 2, "c", "skipped"))
	faults := []fault{{kind: "redeploy", target: "web-3", from: start.Add(time.Second)}}
	v := check(jobs[:2], start, start.Add(5*time.Second), records, faults)
	v.jobs[0].cut = 12
	for range 9 {
		v.jobs[0].missByDelay(start)
	}
	v.jobs[0].missed[reasonFailed+" (redeploy web-3b)"] = 10
	v.jobs[0].missed[reasonUndecided+" (redeploy web-3b)"] = 10
	v.checkUnfinished("prices 12:00:00", taskRun{entry: entry{received: start}})
	v.retry = retry{tick: start, killed: "web-10", interrupted: true}
	v.omitted = []string{"no replica was killed: no run began within 2.7s"}
	var out strings.Builder
	v.print(&out)
	if !strings.Contains(out.String(), "not shown: no replica was killed") {
		t.Errorf("the table does not say what was not shown:\n%s", out.String())
	}
	for line := range strings.Lines(out.String()) {
		if len(line) > 81 {
			t.Errorf("a line of %d columns: %s", len(line)-1, line)
		}
	}
}
