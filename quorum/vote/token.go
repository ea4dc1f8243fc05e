package vote

import (
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"strings"
)

// tokenPrefix starts every owner token of this library. It distinguishes them from the tokens of
// other libraries that use the same keys.
const tokenPrefix = "ql1:"

// NewToken returns a new owner token, `ql1:<identity>/<random>`, with 128 random bits. Every
// bid needs its own token. If two bids shared one, a late release of the first could delete
// a vote that the second has counted.
//
// NewToken reads the random bits anew for each token. With a buffer of random bits, two processes
// that were restored from the same memory snapshot would produce the same tokens.
func NewToken(identity string) string {
	var random [16]byte
	rand.Read(random[:]) // never fails: crypto/rand crashes the process instead
	var text [22]byte
	base64.RawURLEncoding.Encode(text[:], random[:])
	var token strings.Builder
	token.Grow(len(tokenPrefix) + len(identity) + 1 + len(text))
	token.WriteString(tokenPrefix)
	token.WriteString(identity)
	token.WriteByte('/')
	token.Write(text[:])
	return token.String()
}

// Identity returns the identity in an owner token, or the whole token if another library made it.
func Identity(token string) string {
	rest, ours := strings.CutPrefix(token, tokenPrefix)
	identity, _, found := strings.CutLast(rest, "/")
	if !ours || !found {
		return token
	}
	return identity
}

// winsTie reports whether token a beats token b when both hold the same number of nodes. It
// compares the random parts first. A token begins with the client's identity, so comparing whole
// tokens would let the same client win every tie.
func winsTie(a, b string) bool {
	return cmp.Or(cmp.Compare(randomPart(a), randomPart(b)), cmp.Compare(a, b)) < 0
}

func randomPart(token string) string {
	return token[strings.LastIndexByte(token, '/')+1:]
}
