package cli

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
)

func TestStatusAcceptsEachShownWord(t *testing.T) {
	t.Parallel()
	ticks := []ledger.TickStatus{
		{Status: ledger.StatusRunning, FailedCalls: 1},
		{Status: ledger.StatusOpen, WaitsForRun: true},
		{Status: ledger.StatusOpen, Replica: "web-1", Attempt: 1, Token: 1},
		{Status: ledger.StatusMissed, Waiting: true},
		{Status: ledger.StatusMissed, DroppedBy: "operator"},
	}
	for i := range statusMeanings {
		ticks = append(ticks, ledger.TickStatus{Status: ledger.Status(i)})
	}
	for _, tick := range ticks {
		word := string(tick.Word())
		for _, text := range []string{word, strings.ToUpper(word) + ":", tick.Status.String(),
			strings.ReplaceAll(word, " ", "-")} {
			var f filter
			err := f.setStatus(text)
			if err != nil || !f.hasJob("job", ledger.JobHistory{Ticks: []ledger.TickStatus{tick}}) {
				t.Errorf("-status %q does not select %q; error: %v", text, tick, err)
			}
			if f.hasJob("job", ledger.JobHistory{}) {
				t.Errorf("-status %q selects a job without ticks", text)
			}
		}
	}
	var owing ledger.JobHistory
	owing.Owed.Ticks = 2
	for _, text := range []string{"owed", "owes"} {
		var f filter
		err := f.setStatus(text)
		if err != nil || !f.hasJob("job", owing) {
			t.Errorf("-status %q does not select a job that owes ticks; error: %v", text, err)
		}
	}
}

func TestStatusSelectsByShownLabels(t *testing.T) {
	withService(t, func(s *service) {
		words := []string{"succeeded", "rerun", "[paused]"}
		for _, word := range words {
			s.call("jobs", "-status", word).lacks(s.T, "report")
		}
		s.call("rerun", "report", "00:01").want(s.T, exitOK)
		s.call("pause", "report").want(s.T, exitOK)
		synctest.Sleep(11 * time.Second)
		for _, word := range words {
			s.call("jobs", "-status", word).want(s.T, exitOK, "report")
		}
		s.call("rerun-all", "-since=1h", "-status=dropped").want(s.T, exitUsage, "use missed")
	})
}

func TestAJobIsAcceptedByItsShownName(t *testing.T) {
	withService(t, func(s *service) {
		add := func(name string) {
			_, err := s.scheduler.Add(name, gocron.CronJob("* * * * *", false), report)
			s.must(err)
			synctest.Sleep(time.Minute)
		}
		long := strings.Repeat("x", 2*maxColumn)
		shown := shownName(long)
		add(long)
		s.call("jobs", "-match", shown).want(s.T, exitOK, shown)
		s.call("history", shown).want(s.T, exitOK, long)
		add(long + "x")
		s.call("pause", shown).want(s.T, exitUsage, "several jobs")
		add(shown)
		s.call("pause", shown).want(s.T, exitOK, shown)
	})
}
