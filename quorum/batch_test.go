package quorum

import (
	"context"
	"errors"
	"fmt"
	"os"
	"testing"
)

func TestATimeOutOfANodeIsNotTheCallers(t *testing.T) {
	t.Parallel()
	for _, cause := range []error{context.DeadlineExceeded, context.Canceled, os.ErrDeadlineExceeded} {
		for _, err := range []error{cause, fmt.Errorf("dial: %w", cause)} {
			if got := ownWords(err); !NoAnswerInTime(got) || errors.Is(got, cause) {
				t.Errorf("%v became %v, want a silence that does not match it", err, got)
			}
		}
	}
}
