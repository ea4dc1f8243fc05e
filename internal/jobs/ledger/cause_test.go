package ledger

import "testing"

func TestACauseAppliesOnlyToTheTicksOfItsSpan(t *testing.T) {
	t.Parallel()
	const plain = "ql1:web.w2-0-99/random.u.s7.c"
	owner := CauseSpan{CauseSource, 10, 20}.AddTo(plain)
	if want := "ql1:web.w2-0-99/random.w1-10-10.u.s7.c"; owner != want {
		t.Fatalf("got %s, want %s", owner, want)
	}
	for at, want := range map[int64]Cause{9: 0, 10: CauseSource, 20: CauseSource, 21: 0} {
		if got := causeOf(owner, at); got != want {
			t.Errorf("at %d: got cause %d, want %d", at, got, want)
		}
	}
	for _, owner := range []string{"", plain, "x.w1", "x.w9-0-99.c"} {
		if got := causeOf(owner, 10); got != CauseUnknown {
			t.Errorf("%q: got cause %d, want none", owner, got)
		}
	}
}
