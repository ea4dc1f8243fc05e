package redisinfo

import (
	"regexp"
	"time"
)

var uptimeLine = regexp.MustCompile(`(?m)^uptime_in_seconds:(\d+)`)

// Uptime returns for how long a server has at least been running, if its reply to INFO says so.
func Uptime(info string) (_ time.Duration, ok bool) {
	match := uptimeLine.FindStringSubmatch(info)
	if match == nil {
		return 0, false
	}
	uptime, err := time.ParseDuration(match[1] + "s")
	// Redis subtracts two times in whole seconds, so the result can be a second too large.
	return max(uptime-time.Second, 0), err == nil
}
