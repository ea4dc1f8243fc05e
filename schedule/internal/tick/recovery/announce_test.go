package recovery

import (
	"testing"
	"time"
)

// A row is deleted at 00:40, and restored at 00:45. A stop that reached the nodes after that would
// keep the next schedule from inheriting the missed tick of 01:00.
func TestDeletedRowIsNotStoppedAgainAfterItsReturn(t *testing.T) {
	t.Parallel()
	for name, restore := range map[string]func(*scene, *replica){
		"a round of refreshes still has the deleted job": func(s *scene, deleted *replica) {
			s.replica(options{row: &Row{}})
			deleted.announce(writeIfChanged)
		},
		"the stop is still queued on the same replica": func(s *scene, deleted *replica) {
			s.addJob(deleted.client, deleted.Scanner, options{row: &Row{}}).Announce()
			time.Sleep(writeTime)
			deleted.Announce()
		},
	} {
		playAs(t, name, func(s *scene) {
			deleted := s.at("00:30").replica(options{row: &Row{}})
			s.at("00:40")
			deleted.removed = true
			deleted.Row.Stopped.Store(true)
			restore(s.at("00:45"), deleted)
			edited := s.at("01:10").replica(options{when: halfHourly, row: &Row{Since: at("01:10")}})
			edited.scan().want("missed 01:00")
		})
	}
}

// One round through so many rows takes longer than the interval between two rounds.
func TestEveryRowOfALargeTableIsRefreshed(t *testing.T) {
	t.Parallel()
	rows, last, now := make([]*Job, 20_000), new(Job), at("01:00")
	rows[len(rows)-1] = last
	round := rowRound{began: now, continued: now, renewed: now}
	for range 18 {
		now = now.Add(10 * time.Second) // the time between two loads
		jobs, _ := round.next(now, func() []*Job { return rows })
		if len(jobs) > 0 && jobs[len(jobs)-1] == last {
			return
		}
	}
	t.Error("got no refresh of the last row within three minutes, want one")
}

func TestDeployDoesNotAnnounceAFinishedRow(t *testing.T) {
	play(t, func(s *scene) {
		r := s.at("03:00").replica(options{when: onceAt("01:00"), row: &Row{}})
		stored, err := r.access.Store.ReadJob(s.Context(), "job")
		s.must(err)
		if !stored.ScheduleSince(r.Ticks.Recorder.Description()).IsZero() {
			s.Error("got a stored schedule, want none")
		}
	})
}
