package schedule

import (
	"strconv"

	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/redlock"
)

func checkJobName(name string) error {
	switch {
	case name == "":
		return invalid("the name is empty")
	case len(name) > redlock.MaxNameLen:
		return invalid("the name has %d bytes; the limit is %d", len(name), redlock.MaxNameLen)
	}
	return nil
}

// quotedName quotes a job name for an error message. It truncates a name that is too long.
func quotedName(name string) string {
	if len(name) > redlock.MaxNameLen {
		return safetext.Quoted(name)
	}
	return strconv.Quote(name)
}
