package redlock_test

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/internal/testing/long"
)

// setDown makes the given nodes unreachable for all clients, or reachable again.
func setDown(f *fixture.Fake, nodes string, on bool) {
	for _, r := range nodes {
		f.Letter(r).Faults().Down(on)
	}
}

// All records expire in the outage, and the wrong pod is the first to reach the nodes again.
func TestAWrongPodStartsNoQuarantineAfterAnOutage(t *testing.T) {
	t.Parallel()
	for _, replaced := range []bool{false, true} {
		fixture.OnVotingNodes(t, func(f *fixture.Fake) {
			fleet := f.Pod("fleet", "ABC")
			time.Sleep(time.Minute)
			wrong := f.Pod("wrong", "ABD")
			time.Sleep(time.Minute)
			setDown(f, "ABCD", true)
			for _, link := range fleet.Links {
				link.Faults().Down(true)
			}
			time.Sleep(time.Minute)
			setDown(f, "ABCD", false)
			back := time.Now()
			time.Sleep(11 * time.Second)
			for _, link := range fleet.Links {
				link.Faults().Down(false)
			}
			if replaced {
				fleet.Close()
				fleet = f.Pod("next", "ABC")
			}
			_, err := fleet.Lock(f.WithTimeout(time.Minute), "k")
			f.WantErr(err)
			for _, n := range fleet.Nodes(f.Context()) {
				if n.VotesFrom.After(back) {
					f.Errorf("a node votes from %v after the outage, want no quarantine", n.VotesFrom.Sub(back))
				}
			}
			during(time.Minute, func() { wantGrant(f, fleet); wantRefusal(f, wrong) })
		})
	}
}

// The wrong pod has a majority without the fleet's nodes, so it resumes in the outage.
func TestAFleetKeepsItsRankThroughAnOutageOfItsNodes(t *testing.T) {
	t.Parallel()
	for _, lists := range [][2]string{{"A", "ABC"}, {"ABC", "ADE"}} {
		for late := 0; late < 10; late += long.Size(1, 4) {
			fixture.OnVotingNodes(t, func(f *fixture.Fake) {
				fleet := f.Pod("fleet", lists[0])
				time.Sleep(time.Minute + time.Duration(late)*time.Second)
				wrong := f.Pod("wrong", lists[1])
				time.Sleep(time.Minute)
				setDown(f, lists[0], true)
				time.Sleep(2 * time.Minute)
				wantGrant(f, wrong)
				setDown(f, lists[0], false)
				_, err := fleet.Lock(f.WithTimeout(15*time.Second), "k")
				f.WantErr(err)
				during(time.Minute, func() { wantGrant(f, fleet) })
				wantRefusal(f, wrong)
			})
		}
	}
}
