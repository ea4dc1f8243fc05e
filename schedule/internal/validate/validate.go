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

// maxTags is the size of a job's tags, in bytes, at most. Each search on the status page reads the
// tags of all jobs.
const maxTags = 16 << 10

// Tags returns an error if the tags of a job are too long. Each counts with a separator.
func Tags(tags []string) error {
	size := len(tags)
	for _, tag := range tags {
		size += len(tag)
	}
	if size > maxTags {
		return Errorf("the tags have %d bytes together; the limit is %d: pass only short labels,"+
			" such as a customer's name", size, maxTags)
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
