package recovery

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule/internal/spec"
)

// An hourly row is edited just after 01:00, and again before its new offset has passed.
func TestABriefScheduleWithASpreadPassesOnOnlyItsOwnPeriods(t *testing.T) {
	t.Parallel()
	for brief, inherits := range map[string]bool{
		"every 30 minutes, plus 29s": true,
		"every 2 hours, plus 29s":    false,
	} {
		synctest.Test(t, func(t *testing.T) {
			j, _ := newHourlyJob(t, redlocktest.Start(t, 3), "replica")
			period := time.Now().Truncate(24 * time.Hour).Add(time.Hour)
			ms := func(d time.Duration) int64 { return period.Add(d).UnixMilli() }
			l := &lineage{job: j, others: map[string]spec.Other{}, own: []script.FormerSchedule{
				{Description: brief, Since: ms(time.Second), Until: ms(10 * time.Second)},
				{Description: j.Spec.Description(), Since: ms(-time.Hour), Until: ms(time.Second)},
			}}
			j.Row = &Row{}
			j.Spec.Bounds.Offset = 29 * time.Second
			for _, f := range l.own {
				l.others[f.Description] = j.Spec.Other(f.Description)
			}
			if got := l.formerTime(period.Add(j.Spec.Bounds.Offset)); got.Equal(period) != inherits {
				t.Errorf("after %q: got the former time %v, want inherited: %v", brief, got, inherits)
			}
		})
	}
}
