package fakenode_test

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

func TestKeysListsExpiry(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.Set("b", "text", 0)
		f.SetHash("a", map[string]string{"field": "text"}, time.Minute)
		f.Set("c", "text", time.Second)
		advance(2 * time.Second)
		got := f.Keys()
		want := []fakenode.Key{
			{Name: "a", Hash: true, TTL: 58 * time.Second, ExpiresAt: got[0].ExpiresAt},
			{Name: "b", TTL: fakenode.NoExpiry},
		}
		if fmt.Sprint(got) != fmt.Sprint(want) || !got[0].ExpiresAt.Equal(f.Now().Add(58*time.Second)) {
			f.Errorf("got %v, want %v", got, want)
		}
		if f.TTL("c") != fakenode.NoKey || f.Hash("a")["field"] != "text" || f.Hash("b") != nil {
			f.Error("TTL or Hash disagrees with Keys")
		}
		f.Delete("a")
		f.Delete("b")
		if got := f.Keys(); len(got) != 0 {
			f.Errorf("after deletion: got %v", got)
		}
	})
}

// Scripted tests need to act exactly between two messages of different senders.
func TestHookRunsBetweenMessages(t *testing.T) {
	inBubble(t, func(f *fixture) {
		var once sync.Once
		f.OnExec(func(name string, args []string) {
			if name == "acquire" && args[3] == theirs {
				once.Do(func() { f.StepClock(ttl + time.Second) })
			}
		})
		f.wantReplies("+", 0, acquire(mine))
		f.wantReplies("+", 0, acquire(theirs)) // the clock stepped just before this command
		f.wantReplies("-", 0, extend(mine))
	})
}

func TestHookMaySendWithoutWaiting(t *testing.T) {
	inBubble(t, func(f *fixture) {
		var once sync.Once
		var letters string
		f.OnExecuted(func(e fakenode.Executed) {
			once.Do(func() {
				go func() { letters, _ = f.send(f.Node, acquire(theirs)) }()
			})
		})
		f.wantReplies("++", 0, acquire(mine), extend(mine))
		synctest.Wait()
		if letters != "-" {
			f.Errorf("got %q, want %q", letters, "-")
		}
	})
}

func TestRefusalsAreErrorReplies(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.Refuse("NOAUTH Authentication required.")
		batch := batchOf(acquire(mine), release(mine))
		batch.WantReplication = true
		if err := f.Exec(f.Context(), batch); err != nil {
			f.Fatal(err)
		}
		for _, err := range []error{batch.Calls[0].Err, batch.Calls[1].Err, batch.ReplicationErr} {
			var reply interface{ RedisError() }
			if !errors.As(err, &reply) || !strings.HasPrefix(err.Error(), "NOAUTH") {
				f.Errorf("got %v, want a NOAUTH error reply", err)
			}
		}
		if err := f.Exec(f.Context(), &redisnode.Batch{}); err == nil {
			f.Error("PING: got no error")
		}
		f.Refuse("")
		f.Refuse("NOPERM no", "release")
		f.wantReplies("+e", 0, acquire(mine), release(mine))
		f.Refuse("", "release")
		f.wantReplies("+", 0, release(mine))
		if got := f.Counts(); got["acquire"] != 2 || got["release"] != 3 || got["ping"] != 1 {
			f.Errorf("counts: got %v", got)
		}
	})
}

func TestINFOCanBeRefusedAlone(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.Refuse("NOPERM no permissions to run the 'info' command", "info")
		batch := batchOf(acquire(mine))
		batch.WantReplication = true
		if err := f.Exec(f.Context(), batch); err != nil || batch.ReplicationErr == nil {
			f.Errorf("got %v, %v; want an error reply to INFO", err, batch.ReplicationErr)
		}
		f.wantHolder(mine)
	})
}
