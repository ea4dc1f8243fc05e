package errtext

import (
	"errors"
	"strings"
	"testing"
)

func TestShortErrorKeepsTheCause(t *testing.T) {
	t.Parallel()
	got := Short(errors.New(strings.Repeat("x", 10_000) + ": denied")).Error()
	if len(got) > 3000 || !strings.HasSuffix(got, ": denied (10008 bytes)") {
		t.Errorf("got %q, want a short text with the cause and the length", got)
	}
}
