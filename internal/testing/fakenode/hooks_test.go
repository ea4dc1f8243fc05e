package fakenode_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

func TestKeysListsExpiry(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.Set("b", "text", 0)
		f.SetHash("a", map[string]string{"field": "text"}, time.Minute)
		f.Set("c", "text", time.Second)
		synctest.Sleep(2 * time.Second)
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
