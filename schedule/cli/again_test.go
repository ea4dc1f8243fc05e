package cli

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyTheFlagSucceededRepeatsFinishedWork(t *testing.T) {
	withService(t, func(s *service) {
		s.call("rerun", "-succeeded", "report", "00:01").want(s.T, exitOK, "attempt 2") // it had failed
		running := s.call("rerun", "-succeeded", "report", "00:01")
		running.want(s.T, exitHeld, "running on web-1")
		if strings.Contains(running.errors, "quorumlock run") {
			s.Errorf("got %q, want no advice to start a run beside this one", running.errors)
		}
		synctest.Sleep(15 * time.Second)
		s.call("rerun", "report", "00:01").want(s.T, exitHeld, "a rerun began at 2000-01-01T00:01:30",
			"ran on web-1", "a second time", "quorumlock rerun -succeeded report 00:01")
		s.call("rerun", "-succeeded", "report", "00:01").want(s.T, exitOK, "00:01:00", "attempt 3")
	})
}

func TestTheFlagSucceededIsOnlyForRerun(t *testing.T) {
	withService(t, func(s *service) {
		s.call("run", "-succeeded", "report").want(s.T, exitUsage, "only for the command rerun")
		s.call("rerun-all", "-succeeded", "-since", "1h").want(s.T, exitUsage, "only for the command rerun")
	})
}

func TestRerunOfAManualRunNamesTheCommandRun(t *testing.T) {
	withService(t, func(s *service) {
		s.call("run", "report").want(s.T, exitOK, "00:01:30.001")
		synctest.Sleep(15 * time.Second)
		s.call("rerun", "-succeeded", "report", "2000-01-01T00:01:30.001Z").
			want(s.T, exitHeld, "it is a manual run", "quorumlock run report")
	})
}
