package errtext

import (
	"fmt"

	"github.com/quorumlock/quorumlock/internal/safetext"
)

// maxError is how many bytes of an error Short keeps.
const maxError = 2 << 10

// Short is like safetext.Error, for errors from user code, which can have any length. It shortens a
// long text and appends the original length.
func Short(err error) error {
	if err == nil || len(err.Error()) <= maxError {
		return safetext.Error(err)
	}
	return &shortError{err}
}

type shortError struct{ error }

func (e *shortError) Error() string {
	text := e.error.Error()
	return fmt.Sprintf("%s (%d bytes)", safetext.Text(safetext.Shorten(text, maxError)), len(text))
}

func (e *shortError) Unwrap() error { return e.error }
