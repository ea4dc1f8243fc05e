package validate

import (
	"fmt"
	"strconv"

	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/redlock"
)

// Errorf returns an error for an invalid argument. The error matches redlock.ErrInvalid.
func Errorf(format string, args ...any) error {
	return fmt.Errorf("%w: %s", redlock.ErrInvalid, fmt.Sprintf(format, args...))
}

// JobName returns an error if a name is empty or too long.
func JobName(name string) error {
	switch {
	case name == "":
		return Errorf("the name is empty")
	case len(name) > redlock.MaxNameLen:
		return Errorf("the name has %d bytes; the limit is %d", len(name), redlock.MaxNameLen)
	}
	return nil
}

// QuotedName quotes a job name for an error message. It truncates a name that is too long.
func QuotedName(name string) string {
	if len(name) > redlock.MaxNameLen {
		return safetext.Quoted(name)
	}
	return strconv.Quote(name)
}
