package jobscript

import (
	"strconv"
	"strings"
)

// MaxFormer is how many former schedules of a job a node keeps; see former.lua.
const MaxFormer = 8

// A FormerSchedule is a schedule that a job had until another one replaced it.
type FormerSchedule struct {
	Since, Until int64 // its ticks count after Since and up to Until; in ms
	Description  string
}

// parseFormer parses the field former. It skips damaged lines, which must not make the job's ticks
// unreadable.
func parseFormer(text string) (all []FormerSchedule) {
	for line := range strings.SplitSeq(text, "\n") {
		var fields [3]string
		complete := split(line, fields[:])
		since, sinceErr := strconv.ParseInt(fields[0], 10, 64)
		until, untilErr := strconv.ParseInt(fields[1], 10, 64)
		isValid := complete && sinceErr == nil && untilErr == nil
		if isValid && len(all) < MaxFormer {
			all = append(all, FormerSchedule{since, until, fields[2]})
		}
	}
	return all
}
