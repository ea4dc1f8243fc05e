package vote_test

import (
	"strings"
	"testing"
	"unicode"

	"github.com/quorumlock/quorumlock/quorum/vote"
)

// coexist applies the rule to lists of letters. A lower-case node is off.
func coexist(a, b string) bool {
	count := func(list, other string) (shared, only int) {
		for _, node := range list {
			switch {
			case unicode.IsLower(node):
			case strings.ContainsRune(other, node):
				shared++
			default:
				only++
			}
		}
		return shared, only
	}
	shared, onlyA := count(a, b)
	_, onlyB := count(b, a)
	return vote.Coexist(len(a), len(b), shared, onlyA, onlyB)
}

func TestCoexist(t *testing.T) {
	t.Parallel()
	for want, pairs := range map[bool][]string{
		true: {
			"A A", "ABC ABC", "ABc AbC", "ABCde abCDE", // one list, with partitions
			"A ABc", "ABC ABd", "AbC ABd", "ABC ABCDe", "ABCDE ABCfg", // planned changes
			"Abc ADE", // no quorum
		},
		false: {"A ABC", "A AB", "ABC ABD", "ABC ABCD", "ABC ADE", "ABC ABCDE", "ABCDE ABCFg"},
	} {
		for _, pair := range pairs {
			a, b, _ := strings.Cut(pair, " ")
			if got, back := coexist(a, b), coexist(b, a); got != want || back != want {
				t.Errorf("%s beside %s: %v, and %v the other way; want %v", a, b, got, back, want)
			}
		}
	}
}
