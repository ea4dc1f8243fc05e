package redisnode

import (
	"errors"
	"regexp"
	"strings"
)

// slotCount is the number of slots in a Redis Cluster.
const slotCount = 16384

// ErrNeedsHashTag marks the errors whose remedy is a hash tag in the key prefix.
var ErrNeedsHashTag = errors.New("the key prefix needs a hash tag")

// hashTag returns the text between the first { of prefix and the next }, or "". Redis Cluster
// hashes only that text, unless it is empty.
func hashTag(prefix string) string {
	_, rest, _ := strings.Cut(prefix, "{")
	if tag, _, closed := strings.Cut(rest, "}"); closed {
		return tag
	}
	return ""
}

// HasHashTag reports whether all keys that begin with prefix are in one slot of a Redis Cluster.
func HasHashTag(prefix string) bool { return hashTag(prefix) != "" }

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

// slotOf returns the slot of the keys that begin with prefix, which must have a hash tag. The hash
// is CRC-16/XMODEM, as the Redis Cluster specification defines.
func slotOf(prefix string) int {
	var crc uint16
	for _, b := range []byte(hashTag(prefix)) {
		crc ^= uint16(b) << 8
		for range 8 {
			crc = crc<<1 ^ crc>>15*0x1021
		}
	}
	return int(crc) % slotCount
}
