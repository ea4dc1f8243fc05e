package vote

import (
	"crypto/rand"
	"encoding/base64"
	"strings"
)

// tokenMark begins every owner token of ours, so that those of other libraries on the same keys
// can be told apart.
const tokenMark = "ql1:"

// NewToken makes an owner token, `ql1:<identity>/<random>`, with 128 random bits. Every attempt
// needs a new one. If two attempts shared a token, a late release of the first could delete a vote
// that the second has counted (protocol review, P2).
//
// The random bits are read anew each time and not ahead, because two processes that were restored
// from one image of a memory would otherwise use the same.
func NewToken(identity string) string {
	var random [16]byte
	rand.Read(random[:]) // never fails: crypto/rand ends the process instead
	var text [22]byte
	base64.RawURLEncoding.Encode(text[:], random[:])
	var token strings.Builder
	token.Grow(len(tokenMark) + len(identity) + 1 + len(text))
	token.WriteString(tokenMark)
	token.WriteString(identity)
	token.WriteByte('/')
	token.Write(text[:])
	return token.String()
}

// Identity returns the identity in an owner token, or the whole token if another library made it.
func Identity(token string) string {
	rest, ours := strings.CutPrefix(token, tokenMark)
	slash := strings.LastIndexByte(rest, '/')
	if !ours || slash < 0 {
		return token
	}
	return rest[:slash]
}

// goesFirst reports whether token a goes before b where both have equally many nodes. Only the
// random parts are compared: by the whole token one replica's name would win every tie.
func goesFirst(a, b string) bool {
	ra, rb := randomPart(a), randomPart(b)
	if ra != rb {
		return ra < rb
	}
	return a < b
}

func randomPart(token string) string {
	return token[strings.LastIndexByte(token, '/')+1:]
}
