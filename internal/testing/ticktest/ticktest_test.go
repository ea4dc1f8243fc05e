package ticktest

import (
	"testing"
	"time"
)

func TestChecksDetectViolations(t *testing.T) {
	t.Parallel()
	at := time.Unix(1000, 0)
	next := at.Add(time.Second)
	for _, c := range []struct {
		name  string
		runs  []Run
		check func(*Record, TB)
		want  int
	}{
		{"once", []Run{{Job: "a", At: at}, {Job: "b", At: at}, {Job: "a", At: next}},
			(*Record).Once, 0},
		{"twice", []Run{{Job: "a", At: at}, {Job: "a", At: at.UTC()}}, (*Record).Once, 1},
		{"manual run", []Run{{Job: "a", At: at, Manual: true}, {Job: "a", At: at}},
			(*Record).Once, 0},
		{"next attempt", []Run{{Attempt: 1, Interrupted: true}, {Attempt: 2}}, (*Record).Once, 0},
		{"needless attempt", []Run{{Attempt: 1}, {Attempt: 2}}, (*Record).Once, 1},
		{"same attempt", []Run{{Attempt: 1, Interrupted: true}, {Attempt: 1}}, (*Record).Once, 1},
		{"no attempts", []Run{{Interrupted: true}, {Attempt: 2}}, (*Record).Once, 1},
		{"all", []Run{{Job: "a", At: at}, {Job: "a", At: next}}, wantBoth, 0},
		{"one is missing", []Run{{Job: "a", At: at}}, wantBoth, 1},
		{"one too many", []Run{{Job: "a", At: at}, {Job: "a", At: next},
			{Job: "a", At: next.Add(1e9)}}, wantBoth, 1},
		{"ordered", []Run{{Job: "a", At: at, Token: 1}, {Job: "a", At: next, Token: 2}},
			(*Record).Ordered, 0},
		{"not ordered", []Run{{Job: "a", At: next}, {Job: "a", At: at}}, (*Record).Ordered, 1},
		{"tokens do not grow", []Run{{Job: "a", At: at, Token: 2}, {Job: "a", At: next, Token: 2}},
			(*Record).Ordered, 1},
		{"overlap", []Run{{Job: "a", At: at}, {Job: "a", At: next}}, (*Record).Apart, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			var record Record
			for _, run := range c.runs {
				record.Begin(run)
			}
			var tb Faults
			c.check(&record, &tb)
			if len(tb) != c.want {
				t.Errorf("reported %q, want %d errors", tb, c.want)
			}
		})
	}
}

func wantBoth(r *Record, t TB) {
	r.All(t, "a", Every(time.Second, time.Unix(999, 0), time.Unix(1001, 0)))
}
