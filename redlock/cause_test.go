package redlock_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/redlock"
)

// The most common node error is the likely cause, so it comes first.
func TestMostCommonNodeErrorComesFirst(t *testing.T) {
	t.Parallel()
	inBubble(t, 5, func(r *fixture) {
		u := r.user(redlock.Config{})
		r.warmUp(u)
		r.nodes[0].Faults().Down(true)
		for _, n := range r.nodes[3:] {
			n.Refuse("WRONGPASS invalid username-password pair or user is disabled.")
		}
		err := r.tryLock(u, "k")
		if text := fmt.Sprint(err); !strings.Contains(text,
			"3 needed; nodes node3:6379, node4:6379: lock: refused the password: ") {
			t.Errorf("got %q, want the refused passwords first", text)
		}
	})
}

// Regression test: the only log line about a missing password said that the node's independence
// could not be checked.
func TestTheLogNamesAMissingPassword(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(r *fixture) {
		for _, n := range r.nodes {
			n.Refuse("NOAUTH Authentication required.")
		}
		a := r.process(redlock.Config{})
		err := r.tryLock(&a.user, "k")
		if text := fmt.Sprint(err); !strings.Contains(text, ": lock: requires a password (") {
			t.Errorf("got %q, want it to mention the missing password", text)
		}
		if text := a.log.String(); !strings.Contains(text, `"redlock: node not voting: NOAUTH`) ||
			strings.Contains(text, "independent") {
			t.Errorf("got log %s, want only the missing password", text)
		}
	})
}

// A node can reply with arbitrary bytes. Errors must stay printable.
func TestNodeRepliesAreSafeToPrint(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(r *fixture) {
		a := r.process(redlock.Config{})
		for _, n := range r.nodes {
			n.Refuse("ERR \x1b[2J\u202e\u009b\xff")
		}
		err := r.tryLock(&a.user, "k")
		texts := []string{err.Error(), r.roundError(err).Errs[0].Err.Error(), a.Nodes(r.Context())[0].Err.Error()}
		for _, text := range texts {
			if !safetext.IsPlain(text) || !strings.Contains(text, `ERR \x1b[2J\u202e\u009b\xff`) {
				t.Errorf("got %q, want the reply escaped", text)
			}
		}
	})
}
