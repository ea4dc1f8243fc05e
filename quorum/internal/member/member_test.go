package member

import (
	"context"
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/quorum/internal/command"
)

// newOfflineGroup returns a group of n members without nodes, for tests that send nothing.
func newOfflineGroup(n int, settings Settings) *Group {
	return NewGroup(make([]redisnode.Node, n), settings, command.NewBuilder("", settings.MaxTTL), nil)
}

func TestNodeTimeoutDoesNotMatchContextErrors(t *testing.T) {
	t.Parallel()
	for _, cause := range []error{context.DeadlineExceeded, context.Canceled, os.ErrDeadlineExceeded} {
		for _, err := range []error{cause, fmt.Errorf("dial: %w", cause)} {
			if got := asNodeTimeout(err); !IsTimeout(got) || errors.Is(got, cause) {
				t.Errorf("%v became %v, want a timeout that does not match the cause", err, got)
			}
		}
	}
}
