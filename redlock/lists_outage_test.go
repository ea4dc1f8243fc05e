package redlock_test

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/long"
)

// setDown makes the given nodes unreachable for all clients, or reachable again.
func (f *fixture) setDown(nodes string, on bool) {
	for _, r := range nodes {
		f.letter(r).Faults().Down(on)
	}
}

// All records expire in the outage, and the wrong pod is the first to reach the nodes again.
func TestAWrongPodStartsNoQuarantineAfterAnOutage(t *testing.T) {
	t.Parallel()
	for _, replaced := range []bool{false, true} {
		onVotingNodes(t, func(f *fixture) {
			fleet := f.pod("fleet", "ABC")
			time.Sleep(time.Minute)
			wrong := f.pod("wrong", "ABD")
			time.Sleep(time.Minute)
			f.setDown("ABCD", true)
			for _, link := range fleet.links {
				link.Faults().Down(true)
			}
			time.Sleep(time.Minute)
			f.setDown("ABCD", false)
			back := time.Now()
			time.Sleep(11 * time.Second)
			for _, link := range fleet.links {
				link.Faults().Down(false)
			}
			if replaced {
				fleet.Close()
				fleet = f.pod("next", "ABC")
			}
			_, err := fleet.Lock(f.withTimeout(time.Minute), "k")
			f.wantErr(err)
			for _, n := range fleet.Nodes(f.Context()) {
				if n.VotesFrom.After(back) {
					f.Errorf("a node votes from %v after the outage, want no quarantine", n.VotesFrom.Sub(back))
				}
			}
			during(time.Minute, func() { f.wantGrant(fleet); f.wantRefusal(wrong) })
		})
	}
}

// The wrong pod has a majority without the fleet's nodes, so it resumes in the outage.
func TestAFleetKeepsItsRankThroughAnOutageOfItsNodes(t *testing.T) {
	t.Parallel()
	for _, lists := range [][2]string{{"A", "ABC"}, {"ABC", "ADE"}} {
		for late := 0; late < 10; late += long.Size(1, 4) {
			onVotingNodes(t, func(f *fixture) {
				fleet := f.pod("fleet", lists[0])
				time.Sleep(time.Minute + time.Duration(late)*time.Second)
				wrong := f.pod("wrong", lists[1])
				time.Sleep(time.Minute)
				f.setDown(lists[0], true)
				time.Sleep(2 * time.Minute)
				f.wantGrant(wrong)
				f.setDown(lists[0], false)
				_, err := fleet.Lock(f.withTimeout(15*time.Second), "k")
				f.wantErr(err)
				during(time.Minute, func() { f.wantGrant(fleet) })
				f.wantRefusal(wrong)
			})
		}
	}
}
