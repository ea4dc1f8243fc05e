package status_test

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
)

func TestTickSkippedForAManualRunNeedsAttention(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		a.add("sync", "30 * * * *", takes(10*time.Minute, nil))
		a.Start()
		f.until("00:25:00")
		_, err := schedule.Trigger(f.Context(), a.client, "sync")
		must(f, err)
		f.until("00:36:00")
		get(f, status.Metrics(a.Scheduler), "/").has(sample("failures", "sync", 1))
		get(f, status.Page(a.Scheduler), "/").says("needs attention", "skipped its tick", "A manual run")
		f.until("01:41:00")
		get(f, status.Page(a.Scheduler), "/").lacks("needs attention")
	})
}
