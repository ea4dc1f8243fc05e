package gocronx

import (
	"fmt"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/safetext"
)

// A printableError wraps an error from gocron. Its text is a single line of bounded length, without
// terminal control characters.
type printableError struct{ error }

// maxErrorLen is how many bytes of a gocron error are shown. The error can quote the whole crontab.
const maxErrorLen = 300

// Printable wraps an error from gocron so that its text is safe to print.
func Printable(err error) error { return &printableError{err} }

func (e *printableError) Error() string {
	text := strings.ReplaceAll(e.error.Error(), "\n", ": ")
	if len(text) > maxErrorLen {
		text = fmt.Sprintf("%s... (%d bytes)", text[:maxErrorLen], len(text))
	}
	if strings.Contains(text, "unknown time zone") && !hasZoneData(time.LoadLocation) {
		text += `; the time zone database is missing: import _ "time/tzdata", or install tzdata`
	}
	return safetext.Text(text)
}

func (e *printableError) Unwrap() error { return e.error }

// hasZoneData reports whether the time zone database is available. Many container images lack it.
func hasZoneData(load func(string) (*time.Location, error)) bool {
	_, err := load("Europe/London")
	return err == nil
}
