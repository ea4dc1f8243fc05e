package status

import (
	"fmt"

	"github.com/quorumlock/quorumlock/internal/safetext"
)

// maxText is how many bytes of a tag list, title, schedule, identity or error the page shows. Job
// names are shown in full, because they have at most redlock.MaxNameLen bytes.
const maxText = 500

// excerpt returns the beginning of an untrusted text, escaped for display.
func excerpt(text string) string {
	if len(text) <= maxText {
		return safetext.Text(text)
	}
	return fmt.Sprintf("%s... (%d bytes)", safetext.Text(safetext.Prefix(text, maxText)), len(text))
}
