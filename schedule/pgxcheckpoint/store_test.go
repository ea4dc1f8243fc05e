package pgxcheckpoint

import (
	"errors"
	"strings"
	"testing"

	"github.com/quorumlock/quorumlock/redlock"
)

// The tests that need a server are in integration/checkpoints.

func TestNewNamesEachInvalidField(t *testing.T) {
	t.Parallel()
	_, err := New(nil, Config{Table: "a b", Isolation: "strict"})
	for _, want := range []string{"pool is nil", "Config.Table", "Config.Isolation"} {
		if !errors.Is(err, redlock.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want ErrInvalid with %q", err, want)
		}
	}
}

func TestTxIsNilOutsideATick(t *testing.T) {
	t.Parallel()
	if tx := Tx(t.Context()); tx != nil {
		t.Errorf("got %v, want nil", tx)
	}
}
