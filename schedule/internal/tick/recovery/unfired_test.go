package recovery

import (
	"testing"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
)

// No timer has fired 02:00, and the record of 01:00 has left the history. Only a manual run between
// the two shows that the job was under this locker then.
func TestUnfiredTickFollowsManualRunsThatDisplacedThePreviousTick(t *testing.T) {
	t.Parallel()
	for manualRun, want := range map[string]string{
		"00:45:00.001": "open", // the nodes keep it, because it has no result
		"01:20:00.001": "run",
		"02:00:01.001": "open",
	} {
		playAs(t, manualRun, func(s *scene) {
			r := s.at("02:00:20").newReplica("replica", options{})
			r.Unfired(at("02:00"), at("02:00:30"))
			job := jobscript.Job{ScheduleSince: at("00:30").UnixMilli(),
				Schedule: jobscript.StoredSchedule{Description: r.Spec.Description()}}
			nodes := onAll(node{pruned: "01:10", ticks: committed(manualRun, ".c.m")})
			if got := r.outcome(snapshotOf(nodes, job), "02:00"); got != want {
				s.Errorf("got %s, want %s", got, want)
			}
		})
	}
}
