package redisnode

import (
	"regexp"
	"strings"
)

// HashTag returns the text between the first { of prefix and the next }, or "". Redis Cluster
// hashes only that text, unless it is empty.
func HashTag(prefix string) string {
	_, rest, _ := strings.Cut(prefix, "{")
	if tag, _, closed := strings.Cut(rest, "}"); closed {
		return tag
	}
	return ""
}

// HasHashTag reports whether all keys that begin with prefix are in one slot of a Redis Cluster.
func HasHashTag(prefix string) bool { return HashTag(prefix) != "" }

// EmptyTagNote returns a remark for an error about a missing hash tag if the first braces of prefix
// are empty, and "" otherwise.
func EmptyTagNote(prefix string) string {
	if _, rest, _ := strings.Cut(prefix, "{"); strings.HasPrefix(rest, "}") {
		return " (empty braces do not count)"
	}
	return ""
}

var plainTag = regexp.MustCompile(`^[\w.:/-]{1,64}$`)

// SuggestPrefix returns a prefix with a hash tag that resembles the given prefix. It needs no
// escaping in Go, in a shell's single quotes or in a log.
func SuggestPrefix(prefix string) string {
	tag := strings.Trim(prefix, "{}:")
	if !plainTag.MatchString(tag) {
		tag = "myapp"
	}
	return "{" + tag + "}:"
}
