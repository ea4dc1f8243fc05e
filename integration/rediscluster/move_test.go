package rediscluster

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
)

// move moves the slot key by key, with a pause after each key.
func (s *scene) move(to int, pause time.Duration) {
	s.t.Helper()
	m, err := s.BeginMove(s.ctx, s.prefix, s.Nodes[to])
	must(s.t, err)
	must(s.t, m.Finish(s.ctx, pause))
}

func TestSlotMovesUnderLoad(t *testing.T) {
	t.Parallel()
	s := newScene(t, 3, 0)
	l, before := s.startLoad(), s.admission()
	s.otherSlot(0).move(1, 0)
	s.otherSlot(1).move(0, 0)
	l.awaitProgress("moves of other slots")
	if got := s.admission(); got != before {
		t.Errorf("they started a quarantine: got %s, want %s", got, before)
	}
	s.move(1, 0)
	l.awaitProgress("a move")
	s.move(0, 300*time.Millisecond)
	l.awaitProgress("a slow move back")
	s.move(2, 0)
	s.move(0, 0)
	l.awaitProgress("away and back at once")
	for i := range 9 {
		s.move((i+1)%3, time.Duration(i)*20*time.Millisecond)
	}
	l.awaitProgress("nine moves in a row")
}

func TestSlotMovesBetweenShardsWithReplicas(t *testing.T) {
	t.Parallel()
	s := newScene(t, 2, 1)
	l := s.startLoad()
	s.move(1, 0)
	l.awaitProgress("a move")
	s.move(0, 100*time.Millisecond)
	l.awaitProgress("a slow move back")
}

// The keys that decide about the lock "report".
var lockKeys = []string{"report", keyspace.Hash + "report", keyspace.Node}

// A halfMove is an open migration of a slot in which the lock "report" is held.
type halfMove struct {
	*scene
	move  *redisproc.Move
	moved []string
	held  *redlock.Lock
}

// beginHalfMove takes the lock and moves some keys. The lock is not renewed, so its holder does not
// notice the migration.
func (s *scene) beginHalfMove(keys ...string) halfMove {
	s.t.Helper()
	held := lock(s.t, admitted(s.t, s.byAddr(s.Nodes[0], longTTL)), "report",
		redlock.WithoutRenewal())
	m, err := s.BeginMove(s.ctx, s.prefix, s.Nodes[1])
	must(s.t, err)
	for _, key := range keys {
		must(s.t, m.MoveKey(s.ctx, s.prefix+key))
	}
	return halfMove{scene: s, move: m, moved: keys, held: held}
}

// forEachSetOfKeys plays a scene for each set of keys that can go ahead of the others. The
// migrations run one after another, and the contests side by side.
func forEachSetOfKeys(t *testing.T, end func(h halfMove, rival *redlock.Client)) {
	cluster := newScene(t, 2, 0)
	var contests []func() bool
	for set := range 1 << len(lockKeys) {
		var keys []string
		for i, key := range lockKeys {
			if set>>i&1 == 1 {
				keys = append(keys, key)
			}
		}
		s := cluster.otherSlot(0)
		rival := connect(t, s.byAddr(s.Nodes[set%2], longTTL))
		h := s.beginHalfMove(keys...)
		granted := func() bool {
			won, err := rival.TryLock(s.ctx, "report")
			if err == nil {
				contest{h.held.Remaining() > 0, won.Token() <= h.held.Token()}.
					wantSafe(t, fmt.Sprint("after moving ", keys))
			}
			return err == nil
		}
		won := granted()
		end(h, rival)
		if !won && !granted() {
			contests = append(contests, granted)
		}
	}
	eventually(t, "all rivals get their locks", func() error {
		contests = slices.DeleteFunc(contests, func(granted func() bool) bool { return granted() })
		return realclient.Equal(len(contests), 0)
	})
}

func TestMigrationIsFinishedWithAnyKeysAhead(t *testing.T) {
	t.Parallel()
	forEachSetOfKeys(t, func(h halfMove, _ *redlock.Client) { must(t, h.move.Finish(h.ctx, 0)) })
}

func TestMigrationIsAbandonedAfterAClientAsked(t *testing.T) {
	t.Parallel()
	forEachSetOfKeys(t, func(h halfMove, rival *redlock.Client) {
		eventually(t, "the source starts a quarantine", func() error {
			_, err := rival.TryLock(h.ctx, "other")
			if err == nil {
				t.Fatalf("after moving %v: got a lock during the migration", h.moved)
			}
			if slices.Contains(h.moved, keyspace.Node) || // then the source counts as new
				do(t, h.move.From, "HGET", h.prefix+keyspace.Node, "from") != "0" {
				return nil
			}
			return err
		})
		must(t, h.move.Abandon(h.ctx))
	})
}

// If no client asks during the migration, abandoning it is like deleting the keys that have moved.
func TestLimitMigrationIsAbandonedUnseen(t *testing.T) {
	t.Parallel()
	repeat(t, func(t *testing.T) error {
		h := newScene(t, 2, 0).beginHalfMove("report")
		must(t, h.move.Abandon(h.ctx))
		return contend(t, connect(t, h.byAddr(h.Nodes[0], longTTL)), h.held).wantTwoHolders()
	})
}
