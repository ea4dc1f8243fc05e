package bid_test

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/nodes/timing"
	"github.com/quorumlock/quorumlock/quorum/bid"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

const ttl = 10 * time.Second

// A world is a bid.World whose answers a test sets.
type world struct {
	limits                          timing.Limits
	joining, slow, failing, revoked vote.Set
	abandoned                       []string
}

func (w *world) Limits() timing.Limits { return w.limits }

func (w *world) Joining() vote.Set { return w.joining }

func (w *world) SlowerThan(_ time.Duration, nodes vote.Set) vote.Set { return w.slow & nodes }

func (w *world) IsFailing(node int) bool { return w.failing.Has(node) }

func (w *world) TimeoutErr(int) error { return errors.New("silent") }

func (w *world) IsAbandoned(token string) bool { return slices.Contains(w.abandoned, token) }

func (w *world) Revocation(node int) (bid.Answer, bool) {
	return bid.Answer{Kind: bid.Quarantined, Left: time.Minute, Err: errors.New("revoked")},
		w.revoked.Has(node)
}

// terms returns the terms of a plain bid that has the time of one try.
func (w *world) terms(token string, start time.Duration) bid.Terms {
	return bid.Terms{Token: token, Proposed: 100, TTL: ttl, Deadline: start + w.limits.ForTry(ttl)}
}

// A rider is a bid.Rider whose advice a test sets.
type rider struct {
	advice bid.Advice
	noted  vote.Set // the nodes whose replies count
}

func (r *rider) Advise(bid.Poll) bid.Advice { return r.advice }

func (r *rider) Note(_ bid.Poll, node int, answer any, failed bool) time.Duration {
	if !failed {
		r.noted |= 1 << node
	}
	dueIn, _ := answer.(time.Duration)
	return dueIn
}

// parseAnswer parses the words after a node's name.
func parseAnswer(words []string) (a bid.Answer) {
	err := errors.New(words[0])
	switch words[0] {
	case "grants":
		a = bid.Answer{Kind: bid.Granted, Replied: true, Counter: uint64(number(words, "counter"))}
	case "refuses":
		a = bid.Answer{Kind: bid.Refused, Replied: true, Holder: words[1],
			Left: duration(words, "for", 9*time.Second), Ahead: uint8(number(words, "behind"))}
	case "quarantined":
		a = bid.Answer{Kind: bid.Quarantined, Replied: true, Err: err, NoEffect: true,
			Left: duration(words, "for", 0)}
	case "early":
		a = bid.Answer{Kind: bid.Early, Replied: true, Err: err, NoEffect: true,
			ForRider: duration(words, "by", 0)}
	case "void":
		a = bid.Answer{Kind: bid.Failed, Err: err, Void: true}
	case "too-soon":
		a = bid.Answer{Kind: bid.Quarantined, Replied: true, Err: err, Void: true}
	case "timeout":
		a = bid.Answer{Kind: bid.TimedOut, Err: err, NoEffect: slices.Contains(words, "unsent")}
	case "down":
		a = bid.Answer{Kind: bid.Failed, Err: err, NoEffect: true}
	default:
		panic(err)
	}
	a.Resent = slices.Contains(words, "resent")
	return a
}

// after returns the word after key, or "" if there is no such key.
func after(words []string, key string) string {
	if i := slices.Index(words, key); i >= 0 {
		return words[i+1]
	}
	return ""
}

func duration(words []string, key string, otherwise time.Duration) time.Duration {
	return must(time.ParseDuration(cmp.Or(after(words, key), otherwise.String())))
}

func number(words []string, key string) int {
	return must(strconv.Atoi(cmp.Or(after(words, key), "0")))
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func parseNodes(text string) (nodes vote.Set) {
	for _, letter := range strings.Trim(text, "-") {
		nodes |= 1 << (letter - 'A')
	}
	return nodes
}

func names(nodes vote.Set) string {
	var letters []byte
	for node := range nodes.All() {
		letters = append(letters, byte('A'+node))
	}
	return cmp.Or(string(letters), "-")
}

// A list holds the facts of one line of output.
type list []string

func (l *list) add(applies bool, format string, args ...any) {
	if applies {
		*l = append(*l, fmt.Sprintf(format, args...))
	}
}

func (l list) String() string { return strings.Join(l, ", ") }
