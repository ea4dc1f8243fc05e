package gocronx

import (
	"fmt"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/redlock"
)

// Invalid returns an error for a refused argument. The error matches redlock.ErrInvalid.
func Invalid(format string, args ...any) error {
	return fmt.Errorf("%w: %s", redlock.ErrInvalid, fmt.Sprintf(format, args...))
}

// A gocronError is an error of gocron as it can be shown: in one line, not too long, and without
// anything that a terminal would obey.
type gocronError struct{ error }

// mostWords is how much of an error of gocron is shown. It can repeat the whole crontab.
const mostWords = 300

// Printable makes an error of gocron fit to be shown.
func Printable(err error) error { return &gocronError{err} }

func (e *gocronError) Error() string {
	text := strings.ReplaceAll(e.error.Error(), "\n", ": ")
	if len(text) > mostWords {
		text = fmt.Sprintf("%s... (%d bytes)", text[:mostWords], len(text))
	}
	if strings.Contains(text, "unknown time zone") && !hasZones(time.LoadLocation) {
		text += `; this program has no data of time zones: import _ "time/tzdata", or install tzdata`
	}
	return safetext.Text(text)
}

func (e *gocronError) Unwrap() error { return e.error }

// hasZones reports whether there are data of time zones. Many images of containers have none.
func hasZones(load func(string) (*time.Location, error)) bool {
	_, err := load("Europe/London")
	return err == nil
}
