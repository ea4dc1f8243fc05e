package dataset

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
)

// A Jump is a forward step that most nodes have shown. Either the local clocks were paused, or the
// nodes' clocks really jumped. A client cannot tell which, so it takes no lock for a while.
//
// Suppose that A locks a name for 10 s at 03:00:00, and that NTP steps the only node by 30 s at
// 03:00:01. The key expires at once, but A works until its renewal at 03:00:03. If B took the step
// for a pause of its own machine and went on, it would get the lock at 03:00:01.
type Jump struct {
	Step  time.Duration // as measured
	Slew  time.Duration // the true step can be this much larger, which the samples took for slewing
	Limit time.Duration // see vote.StepLimit
	From  clock.Reading // when the step was detected, without any step of the local wall clock
}

// WaitLeft returns how much longer a holder can rely on a key that the jump ends early.
//
// A lock is safe if its allowance for drift covers the step. So a step of 0.4 s endangers only
// locks with a TTL below 2.5 s, and those have been renewed or lost after that time.
//
// The part of the step that the local wall clock has made too does not count. So a laptop goes on
// as soon as it wakes, and a paused virtual machine as soon as its clock is set. That is wrong if
// this machine and the nodes were stepped together, and the holder's machine was not.
func (j Jump) WaitLeft(now clock.Reading, driftFactor float64, maxTTL time.Duration) time.Duration {
	elapsed := now.Mono - j.From.Mono
	wallShift := now.Wall - j.From.Wall - elapsed
	unexplained := j.Step - max(wallShift, 0)
	if unexplained <= j.Limit {
		return 0
	}
	longestTTL := min(float64(unexplained+j.Slew)/driftFactor, float64(maxTTL))
	return max(0, time.Duration(longestTTL)-elapsed)
}
