package redisnode

import (
	"context"
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/quorumlock/quorumlock/internal/redis/fault"
)

func TestNodeTimeoutDoesNotMatchContextErrors(t *testing.T) {
	t.Parallel()
	for _, cause := range []error{context.DeadlineExceeded, context.Canceled, os.ErrDeadlineExceeded} {
		for _, err := range []error{cause, fmt.Errorf("dial: %w", cause)} {
			if got := AsTimeout(err); !errors.Is(got, fault.ErrTimeout) || errors.Is(got, cause) {
				t.Errorf("%v became %v, want a timeout that does not match the cause", err, got)
			}
		}
	}
}
