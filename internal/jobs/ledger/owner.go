package ledger

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
)

// The owner token of a manual run or a rerun ends in one of these suffixes. The random part of a
// token contains no dot, so it cannot be mistaken for a suffix. [vote.Identity] ignores the
// suffixes, because it cuts a token at its last slash.
const (
	manualSuffix = ".m"
	rerunSuffix  = ".r"
)

// RequestOwner turns a new owner token into the token of a claim that serves req. The token of a
// rerun also stores the number of the attempt, and the fencing token that the rerun replaces.
func RequestOwner(token string, req jobscript.Control) string {
	if req.Kind == jobscript.ControlRerun {
		return fmt.Sprintf("%s.%d.%d%s", token, req.Attempt, req.Replaces, rerunSuffix)
	}
	return token + manualSuffix
}

// IsManual reports whether an owner token is that of a manual run.
func IsManual(owner string) bool { return strings.HasSuffix(owner, manualSuffix) }

// IsRerun reports whether an owner token is that of a rerun.
func IsRerun(owner string) bool { return strings.HasSuffix(owner, rerunSuffix) }

func isRequest(owner string) bool { return IsManual(owner) || IsRerun(owner) }

// parseRerun returns what RequestOwner stored in the token of a rerun. For any other token, the
// attempt is 1 and nothing is replaced.
func parseRerun(owner string) (attempt int, replaces uint64) {
	if !IsRerun(owner) {
		return 1, 0
	}
	parts := strings.Split(owner, ".")
	if len(parts) < 4 {
		return 1, 0
	}
	attempt, _ = strconv.Atoi(parts[len(parts)-3])
	replaces, _ = strconv.ParseUint(parts[len(parts)-2], 10, 64)
	return max(attempt, 1), replaces
}
