package redlock

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/internal/safetext"
)

// The kinds of failure. Every error of this package matches one of these (by errors.Is), the error
// of the caller's own context, or both. "Somebody has it" (ErrHeld) and "Redis is in trouble"
// (ErrNoQuorum) are never mixed up.
var (
	// ErrHeld: somebody else holds the lock, as a majority of the nodes says. Try later.
	ErrHeld = errors.New("redlock: held by another")

	// ErrNoQuorum: too few nodes gave a vote in time, or contenders split the votes. After a failed
	// TryLock or Lock nothing is held. After a failed Extend the lock stays usable until its
	// validity ends. The RoundError says which nodes gave no vote, and why. It can also mean that
	// this client had thousands of calls under way and did not get to ask any node.
	ErrNoQuorum = errors.New("redlock: no quorum")

	// ErrLost: the lock was held and is not any more. Somebody else may hold it by now.
	ErrLost = errors.New("redlock: lost")

	// ErrNotHeld: the lock is not held: it never was, or it was freed or detached before. Together
	// with ErrLost it had expired; together with ErrHeld somebody else has it by now.
	ErrNotHeld = errors.New("redlock: not held")

	// ErrClosed: the client is closed.
	ErrClosed = errors.New("redlock: client closed")

	// ErrInvalid: a configuration or an argument was refused. The text names it and says what is
	// allowed. Nothing was sent to any node.
	ErrInvalid = errors.New("redlock: invalid")
)

// A RoundError tells how a request to the nodes ended. It matches the errors above that apply, the
// errors of the nodes, and the error of the caller's context if that ended the request.
type RoundError struct {
	Op, Name string // "lock", "extend", "unlock", "raise"

	// Votes is how many of the Nodes did what was asked; Quorum is how many are needed.
	Votes, Quorum, Nodes int

	// Holder is the identity of the other client that has the key on the most nodes, if any was
	// seen. With ErrHeld it has a majority.
	Holder string
	// Remaining is how long Holder's lock still lasts unless it is renewed; math.MaxInt64 if its
	// keys never expire. If too few nodes vote yet because their memory is new, it is how long
	// until enough do.
	Remaining time.Duration
	Errs      []*NodeError // of the nodes that gave no vote

	kinds  []error // sentinels, then the context's error
	detail string
	asker  string // this client's identity
	waits  bool   // Remaining is until enough nodes give votes again, and says nothing of Holder's key
}

// Error says what happened to which lock, and who holds it or which nodes failed.
func (e *RoundError) Error() string {
	var b strings.Builder
	b.WriteString("redlock: " + e.Op)
	if e.Name != "" {
		fmt.Fprintf(&b, " %q", e.Name)
	}
	b.WriteString(": ")
	for i, kind := range e.kinds {
		if i > 0 {
			b.WriteString(", ")
		}
		if kind == ErrHeld && e.Op == "lock" && e.own() {
			b.WriteString("already held, perhaps by the caller itself") // "by another" would be odd then
			continue
		}
		b.WriteString(strings.TrimPrefix(kind.Error(), "redlock: "))
	}
	e.writeVotes(&b)
	if e.Holder != "" {
		found := "found a key of" // which may be a contender's, or what is left of a holder's
		if slices.Contains(e.kinds, ErrHeld) {
			found = "held by"
		}
		fmt.Fprintf(&b, "; %s %s", found, holderText(e.Holder))
		if e.own() {
			b.WriteString(", this client's own identity")
		}
		if e.Remaining > 0 && !e.waits {
			if e.own() {
				b.WriteByte(',')
			}
			if e.Remaining > noEnd {
				b.WriteString(" indefinitely: its key has no expiry")
			} else {
				fmt.Fprintf(&b, " for another %v unless renewed", roundSpan(e.Remaining))
			}
		}
	}
	writeNodes(&b, e.Errs)
	return b.String()
}

// own reports whether the holder has this client's identity. Mostly it is the caller's own lock then,
// but several clients may use one identity.
func (e *RoundError) own() bool { return e.Holder != "" && e.Holder == e.asker }

// holderText returns a holder's name for people. Anybody who can write to the nodes may have set it. So
// it is quoted and cut to the length of our own names, unless it is harmless.
func holderText(holder string) string {
	if checkIdentity(holder) == "" {
		return holder
	}
	return fmt.Sprintf("%.*q", MaxIdentityLen, holder)
}

// writeVotes writes how many votes there were, and the detail. If there were enough votes, the
// detail says why the call failed all the same.
func (e *RoundError) writeVotes(b *strings.Builder) {
	votes := fmt.Sprintf("; %d of %d votes, %d needed", e.Votes, e.Nodes, e.Quorum)
	enough := e.Nodes > 0 && e.Votes >= e.Quorum
	if enough && e.detail != "" && slices.Contains(e.kinds, ErrNoQuorum) {
		fmt.Fprintf(b, "%s, but %s", votes, e.detail)
		return
	}
	if e.detail != "" {
		fmt.Fprintf(b, " (%s)", e.detail)
	}
	// Leave the votes out if there were enough, because they do not explain the error: an Unlock
	// found nothing to free, or something failed after the claim of a tick was won.
	if e.Nodes > 0 && !enough {
		b.WriteString(votes)
	}
}

// writeNodes writes why nodes gave no vote. A reason that several nodes have is written only once, and
// before those of fewer: it decides.
func writeNodes(b *strings.Builder, errs []*NodeError) {
	var reasons []string
	names := map[string][]string{}
	for _, err := range errs {
		why := err.why()
		if names[why] == nil {
			reasons = append(reasons, why)
		}
		names[why] = append(names[why], err.Node)
	}
	slices.SortStableFunc(reasons, func(a, b string) int { return len(names[b]) - len(names[a]) })
	for _, why := range reasons {
		word := "node"
		if len(names[why]) > 1 {
			word = "nodes"
		}
		fmt.Fprintf(b, "; %s %s: %s", word, strings.Join(names[why], ", "), why)
	}
}

// Unwrap returns all errors that this one matches.
func (e *RoundError) Unwrap() []error {
	all := append([]error(nil), e.kinds...)
	for _, err := range e.Errs {
		all = append(all, err)
	}
	return all
}

// roundSpan leaves off digits that nobody reads.
func roundSpan(d time.Duration) time.Duration {
	if d >= time.Second {
		return d.Round(100 * time.Millisecond)
	}
	return d.Round(time.Millisecond)
}

// A NodeError is why one node gave no vote.
type NodeError struct {
	Node string // the address as configured, without password, or "client 2 (addr)"
	Op   string
	// Err is what went wrong. A node that was too slow gives no context error here, except where the
	// caller's own context left Admit, Inspect or Nodes no time.
	Err error
}

func (e *NodeError) Error() string { return fmt.Sprintf("node %s: %s", e.Node, e.why()) }

func (e *NodeError) why() string { return fmt.Sprintf("%s: %v", e.Op, e.Err) }

// Unwrap returns the node's own error.
func (e *NodeError) Unwrap() error { return e.Err }

// invalid is a refused argument.
func invalid(format string, args ...any) error {
	return &invalidError{text: fmt.Sprintf(format, args...)}
}

type invalidError struct{ during, text string }

func (e *invalidError) Error() string {
	if e.during == "" {
		return ErrInvalid.Error() + ": " + e.text
	}
	return "redlock: " + e.during + ": invalid: " + e.text
}

func (e *invalidError) Unwrap() error { return ErrInvalid }

// during adds to the error for refused arguments which call it was, and for which lock. The name is
// left out if it is too long.
func during(op, name string, err error) error {
	if several, ok := err.(interface{ Unwrap() []error }); ok {
		var faults []error
		for _, fault := range several.Unwrap() {
			faults = append(faults, during(op, name, fault))
		}
		return errors.Join(faults...)
	}
	var refused *invalidError
	if !errors.As(err, &refused) {
		return err
	}
	if name != "" && len(name) <= MaxNameLen {
		op = fmt.Sprintf("%s %q", op, name)
	}
	return &invalidError{during: op, text: refused.text}
}

// explanations say in words what a Redis error code means for a lock, and what to do.
var explanations = []struct{ code, words string }{
	{"MOVED", "not an independent node: it belongs to a Redis Cluster"},
	{"ASK", "not an independent node: it belongs to a Redis Cluster"},
	{"CROSSSLOT", "not an independent node: it belongs to a Redis Cluster"},
	{"CLUSTERDOWN", "not an independent node: it belongs to a Redis Cluster"},
	{"READONLY", "a replica or a read-only server"},
	{"NOAUTH", "requires a password (note the colon in redis://:password@host)"},
	{"WRONGPASS", "refused the password"},
	{"NOPERM", "the user lacks permissions, see docs/operating.md"},
	{"WRONGTYPE", "the name is in use for something that is not a lock"},
	{"OOM", "out of memory"},
	{"MISCONF", "refuses writes"},
	{"LOADING", "still loading its data"},
	{"BUSY", "busy running a script"},
	{"NOREPLICAS", "refuses writes without enough replicas"},
	{"ERR unknown command", "does not run scripts; it may be a sentinel or a proxy"},
	{"MASTERDOWN", "a replica that has lost its primary"},
}

// explain puts words before a node's error reply. The reply itself stays below them, as text that can
// be shown: a node can answer anything.
func explain(err error) error {
	text := err.Error()
	var reply interface {
		error
		RedisError() // go-redis marks what a server answered by it
	}
	if errors.As(err, &reply) {
		text = reply.Error() // what stands before it are words of ours
	}
	code := redisnode.ErrorCode(text)
	for _, e := range explanations {
		if e.code == code || strings.HasPrefix(text, e.code+" ") {
			err = fmt.Errorf("%s: %w", e.words, err)
			break
		}
	}
	return safetext.Error(err)
}
