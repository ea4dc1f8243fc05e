package ledger

import (
	"strings"
	"time"
)

// ClaimSuffix ends the owner token of every claim, before any suffix that RequestOwner adds.
// Versions from before Pause existed write no suffix. So a token without a suffix shows that its
// replica ignores pauses.
const ClaimSuffix = ".c"

// isFromEarlierVersion reports whether an owner token lacks a suffix such as ClaimSuffix. A token
// ends in "<identity>/<random part><suffix>". A suffix starts with a dot, and the random part has
// none. The replica's identity may contain dots, so only the text after the last slash counts.
func isFromEarlierVersion(owner string) bool {
	return owner != "" && !strings.Contains(owner[strings.LastIndexByte(owner, '/')+1:], ".")
}

// recentBeforePause is how long before a pause a run still suggests that its replica is up.
const recentBeforePause = 10 * time.Minute

// PauseIgnoredBy returns the identity of a replica that has recently run the job with a version
// that ignores pauses. The result is "" if there is no such replica, or if the job is not paused.
//
// For a pause from 08:30, the ticks after 08:20 count as recent. The newest tick always counts,
// because a daily job may have no tick in that period. If the old version has only reported a tick
// as missed, the tick names no replica, and the search continues with older ticks.
func (h JobHistory) PauseIgnoredBy() string {
	if !h.Pause.Pause().InForce() {
		return ""
	}
	recent := time.UnixMilli(h.Pause.Since).Add(-recentBeforePause)
	for i, t := range h.Ticks {
		isRecent := i == 0 || t.At.After(recent)
		if t.earlierVersion && t.Replica != "" && isRecent {
			return t.Replica
		}
	}
	return ""
}
