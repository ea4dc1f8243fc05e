package quorum_test

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/quorum"
)

// The engines here do not attend their nodes. As behind a proxy, no broken subscription tells them of
// a new memory before they ask for a vote.

// The snapshot has the record of the old memory, so the script grants. Only INFO shows the change.
func TestANodeThatWentBackToASnapshotUnnoticedGivesNoVote(t *testing.T) {
	guarded(t, 1, func(l *lab) {
		l.admit()
		before := l.nodes[0].Snapshot()
		l.won("a")
		l.nodes[0].RestartFromSnapshot(before)
		if out := l.acquire("a"); out.Verdict != quorum.NoQuorum {
			t.Errorf("while the lock is held: got %v, want no quorum", out.Verdict)
		}
	})
}

func TestTheWaitOfAnUnnoticedNewMemoryBeginsWithTheFirstTry(t *testing.T) {
	guarded(t, 1, func(l *lab) {
		l.admit()
		l.release(l.won("a").Hold)
		l.nodes[0].Forget()
		if out := l.acquire("a"); out.Verdict != quorum.NoQuorum || out.Remaining != ttl {
			t.Errorf("got %v for %v, want no quorum for %v", out.Verdict, out.Remaining, ttl)
		}
		time.Sleep(ttl)
		l.release(l.won("a").Hold)
	})
}
