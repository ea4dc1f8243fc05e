package claim

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/redlock"
)

// If the claim lock was won and the commit failed, the error shows the replies to the commit.
func TestErrorOfRefusedCommit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n1, n2, n3 := fakenode.New("n1:1"), fakenode.New("n2:1"), fakenode.New("n3:1")
		client := clientOn(t, redlock.Config{}, n1.Link(), n2.Link(), n3.Link())
		defer client.Close()
		_, _ = client.TryLock(t.Context(), "handshake")
		time.Sleep(90 * time.Second)
		n2.Refuse("NOPERM not for you", "commit")
		n3.Refuse("NOPERM not for you", "commit")
		// n2 and n3 grant the claim. Try only once, because a retry could find a record on n1.
		n1.Faults().DelayReplies(fakenode.Fixed(10 * time.Millisecond))
		deadline := time.Now().Add(time.Second)
		err := newClaimer(client).try(t.Context(), tickAt(time.Now()), deadline, yieldToRecord).err
		wantError(t, err, undecided)
		text := fmt.Sprint(err)
		// The first refusal decides the commit. The second may or may not have arrived by then.
		want := regexp.MustCompile(
			`\(Redis did not confirm the commit\).*; nodes? n[23]:1(, n3:1)?: tick: .*NOPERM`)
		if !want.MatchString(text) {
			t.Errorf("got %q, want it to name the commit and the nodes that refused it", text)
		}
		if strings.Contains(text, "votes") || strings.Contains(text, "too late") {
			t.Errorf("got %q, want no mention of votes or of being late", text)
		}
	})
}

// If a replica claims a tick twice, the error names the replica itself and no remaining time.
func TestErrorOfTickTakenBySelf(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		tick := tickAt(time.Now())
		f.a.mustWin(t, tick)
		_, err := f.a.Claim(t.Context(), tick)
		wantError(t, err, taken)
		const want = "held by a, this client's own identity"
		if text := fmt.Sprint(err); !strings.HasSuffix(text, want) {
			t.Errorf("got %q, want it to end with %q", text, want)
		}
	})
}

// Only the errors that have a line of their own are left out of a tick's line.
func TestReasonKeepsAnErrorOfTheJobsKeys(t *testing.T) {
	t.Parallel()
	for reply, want := range map[string]string{
		"ERR user_script:12: attempt to compare nil": "attempt to compare nil",
		"WRONGTYPE Operation against a key":          "give each application its own Prefix",
		"NOPERM No permissions to access a key":      "to access a key",
		"CROSSSLOT Keys in request":                  "Keys in request",
		"OOM command not allowed":                    ": Redis is out of memory at n:1\n",
	} {
		synctest.Test(t, func(t *testing.T) {
			node := fakenode.New("n:1")
			client := clientOn(t, redlock.Config{}, node.Link())
			defer client.Close()
			_, _ = client.TryLock(t.Context(), "handshake")
			time.Sleep(90 * time.Second)
			node.Refuse(reply, "claim")
			deadline := time.Now().Add(time.Second)
			err := newClaimer(client).try(t.Context(), tickAt(time.Now()), deadline, yieldToRecord).err
			got := err.(*Error).Reason() + "\n"
			if !strings.Contains(got, want) || strings.Contains(got, "unavailable") {
				t.Errorf("%s: got %q, want %q, and no claim that Redis is unavailable", reply, got, want)
			}
		})
	}
}
