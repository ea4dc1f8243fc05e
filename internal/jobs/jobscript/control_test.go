package jobscript

import (
	"fmt"
	"testing"
)

// textsReply returns a reply with length-prefixed strings.
func textsReply(texts ...string) string {
	reply := "+ 1 2"
	for _, text := range texts {
		reply += fmt.Sprintf(" %d %s", len(text), text)
	}
	return reply
}

func TestPausePeriod(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		pause Pause
		want  string // InForce, then Covers for 9, 10, 19 and 20
	}{
		{Pause{}, "false false false false false"},
		{Pause{Version: 1}, "false false false false false"}, // Resume without a pause
		{Pause{Version: 1, Since: 10}, "true false true true true"},
		{Pause{Version: 1, Since: 10, Until: 20}, "false false true true false"},
	} {
		p := c.pause
		if got := fmt.Sprint(p.InForce(), p.Covers(9), p.Covers(10), p.Covers(19), p.Covers(20)); got != c.want {
			t.Errorf("%+v: got %s, want %s", p, got, c.want)
		}
	}
}

// A claim sees only part of a pause record, and must pick the same winner as a read of the whole.
func TestPauseAndControlAgreeOnTheWinner(t *testing.T) {
	t.Parallel()
	key := ControlKey{Kind: ControlPause, Job: "j"}
	ascending := []Control{{},
		{ControlKey: key, Version: 9, Since: 10},
		{ControlKey: key, Version: 9, Since: 10, Until: 20, Expires: 30},
		{ControlKey: key, Version: 10, Since: 25}}
	for i, a := range ascending {
		for k, b := range ascending {
			if got := a.After(b); got != (i > k) {
				t.Errorf("%+v after %+v: got %v", a, b, got)
			}
			if got, want := a.Pause().Newer(b.Pause()), ascending[max(i, k)].Pause(); got != want {
				t.Errorf("the newer of %+v and %+v: got %+v", a, b, got)
			}
		}
	}
}

func TestCancelCoversTokensUpToItsVersion(t *testing.T) {
	t.Parallel()
	cancel := Control{Kind: ControlCancel, Version: 7}
	if !cancel.Cancels(7) || cancel.Cancels(8) || (Control{}).Cancels(0) {
		t.Error("want only a cancel record to cancel, and only tokens up to its version")
	}
}

func TestParseControlsSkipsUnreadableRecords(t *testing.T) {
	t.Parallel()
	got, err := ParseControls(textsReply("5", "0", "later 0 j", "1 0 0 0 a\n", "pause x j", "1 0 0 0 a\n",
		"run 1 j", "-1 0 0 0 a\n", "cancel 0 j", "1 0", "pause 0 a b", "1 0 2 3 c d\ne\nf"))
	want := Control{Kind: ControlPause, Job: "a b", Version: 1, Since: 2, Until: 3, By: "c d",
		Reason: "e\nf"}
	if err != nil || got.Stamp != 5 || len(got.Records) != 1 || got.Records[want.ControlKey] != want {
		t.Errorf("got %+v, %v; want only %+v", got, err, want)
	}
	for _, text := range []string{"", textsReply(), textsReply("5"), textsReply("-1", "0"),
		textsReply("5", "x"), textsReply("5", "0", "pause 0 j")} {
		if got, err := ParseControls(text); err == nil {
			t.Errorf("%q parsed as %+v, want an error", text, got)
		}
	}
}

// FuzzParseControls checks that a record that was read can be written back unchanged.
func FuzzParseControls(f *testing.F) {
	f.Add(textsReply("5", "0", "pause 0 j", "1 0 2 3 ann\nwhy", "rerun 7 j", "1 9 2 3 \n"))
	f.Add(textsReply("", "", "", "", "", "", "control", "1 0 2 0 ann\n", "7 9 0 0 bob\n"))
	f.Fuzz(func(t *testing.T, text string) {
		all, _ := ParseControls(text)
		for key, c := range all.Records {
			if again := parseControl(parseControlKey(c.Field()), c.Value()); again != c || key != c.ControlKey {
				t.Errorf("%q: read %+v, and after writing it %+v", text, c, again)
			}
		}
		if job, _ := ParseTicks(text); job.Pause.Version < 0 || job.Cancel.Version < 0 || all.Stamp < 0 {
			t.Errorf("%q: a negative version or stamp", text)
		}
	})
}
