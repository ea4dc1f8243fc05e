package spec

import (
	"strings"
	"time"
)

// Unshorten undoes Shorten for a schedule that differs from s only in its offset, which must be 0
// or among offsets. The checksum identifies that schedule. Any other text is returned unchanged.
func (s Spec) Unshorten(stored string, offsets func() []time.Duration) string {
	if !strings.Contains(stored, "... (checksum ") {
		return stored
	}
	for _, s.Bounds.Offset = range append([]time.Duration{0}, offsets()...) {
		if whole := s.Description(); Shorten(whole) == stored {
			return whole
		}
	}
	return stored
}
