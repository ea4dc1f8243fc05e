package jobscript

import "testing"

func TestADamagedBriefSeriesIsAnError(t *testing.T) {
	t.Parallel()
	const kind, line = "once ok ql1:web/.c", "1 1000 5 -1 20"
	if err := new(Job).parseBrief(kind, line); err != nil {
		t.Fatal(err)
	}
	for _, texts := range [][2]string{
		{"", line}, {"once ok", line}, {kind, ""}, {kind, line + " 7"}, {kind, line + "\n"},
		{kind, "0 1000 5 1 20"}, {kind, "2 1000 5 1 20"}, {kind, "1 1000 5 1"}, {kind, "1 x 5 1 20"},
	} {
		var j Job
		if err := j.parseBrief(texts[0], texts[1]); err == nil {
			t.Errorf("%q: got %+v, want an error", texts, j.Ticks)
		}
	}
}
