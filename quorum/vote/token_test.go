package vote_test

import (
	"strings"
	"sync"
	"testing"

	"pgregory.net/rapid"

	"github.com/quorumlock/quorumlock/quorum/vote"
)

func TestTokensAreNeverTheSame(t *testing.T) {
	t.Parallel()
	const makers, each = 4, 2_500
	made := make(chan string, makers*each)
	var wg sync.WaitGroup
	for range makers {
		wg.Go(func() {
			for range each {
				made <- vote.NewToken("host:1")
			}
		})
	}
	wg.Wait()
	close(made)
	seen := make(map[string]bool)
	for token := range made {
		if seen[token] {
			t.Fatalf("token %q was generated twice", token)
		}
		seen[token] = true
		if !strings.HasPrefix(token, "ql1:host:1/") || len(token) != len("ql1:host:1/")+22 {
			t.Fatalf("token %q, want ql1:<identity>/ and 128 bits in 22 letters", token)
		}
	}
}

func TestIdentityOfToken(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		identity := rapid.String().Draw(t, "identity")
		if got := vote.Identity(vote.NewToken(identity)); got != identity {
			t.Fatalf("the token of %q names %q", identity, got)
		}
	})
	for _, foreign := range []string{"", "ql1:", "ql1:x", "2TaKcUxUJs6bG4lLwhh5DQ==", "other/one"} {
		if got := vote.Identity(foreign); got != foreign {
			t.Errorf("Identity(%q) = %q, want another library's token as it is", foreign, got)
		}
	}
}

// If whole tokens were compared, one client would win every tie because of its name.
func TestIdentityDoesNotWinTies(t *testing.T) {
	t.Parallel()
	votes := parseVotes("+a")
	votes[1].Holder = "ql1:zz/a"
	if got := vote.Stand(votes, "ql1:aa/m"); got != vote.Trails {
		t.Errorf("against a smaller random part: %s, want trails", standings[got])
	}
	votes[1].Holder = "ql1:aa/z"
	if got := vote.Stand(votes, "ql1:zz/m"); got != vote.Leads {
		t.Errorf("against a larger random part: %s, want leads", standings[got])
	}
}
