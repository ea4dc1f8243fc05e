package goredis

import (
	"crypto/tls"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/redis/redisaddr"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// A server can repeat a password in its reply, as Redis does with the arguments of a command that
// it does not know. Such a reply is cut where it leaves go-redis, so no later text can contain it.

// loginReply matches what is safe to show of a reply to a login. That needs no knowledge of the
// password, which may be a sentinel's or come from a provider.
var loginReply = regexp.MustCompile(`(?i:command\W+(auth|hello)\b)['"\x60]?` +
	`|WRONGPASS( invalid username-password pair( or user is disabled)?\.?)?` +
	`|ERR invalid password` +
	`|ERR Client sent AUTH, but no password is set` +
	`|ERR AUTH <password> called without any password configured for the default user\.` +
	`( Are you sure your configuration is correct\?)?`)

// parsedStart matches the start of a reply on which the client acts. It must stay, even if the
// password is a word such as "redis" or "default".
var parsedStart = regexp.MustCompile(
	`^((MOVED|ASK) \d+ \S+|section \(\w+\) ` + redisnode.UnknownSection + `|redis: nil|[A-Z]+ )`)

// passwordStart is how many characters identify a long password, which a server may shorten.
const passwordStart = 12

// HidePassword returns an error of the client without the part that can contain a password.
func HidePassword(err error, client redis.UniversalClient) error {
	switch client := client.(type) {
	case *redis.Client:
		return hidePassword(err, client.Options().Password)
	case *redis.ClusterClient:
		return hidePassword(err, client.Options().Password)
	}
	return hidePassword(err, "")
}

// hidePassword is HidePassword for a password that is known, or "".
func hidePassword(err error, password string) error {
	if err == nil || err == redis.Nil || errors.As(err, new(cutReply)) {
		return err
	}
	text := err.Error()
	reply, isReply := errors.AsType[redis.Error](err)
	start := strings.IndexByte(text, '"') // other errors quote the data that they cannot parse
	if isReply {
		start = max(strings.Index(text, reply.Error()), 0)
	}
	if start < 0 || errors.As(err, new(*tls.CertificateVerificationError)) { // that quotes names
		return err
	}
	switch safe := safePart(text[start:], password); {
	case safe == text[start:]:
		return err
	case isReply:
		return fmt.Errorf("%s%w", text[:start], cutReply(strings.TrimSpace(safe)+" "+redisaddr.Omitted))
	default:
		return errors.New(text[:start] + safe + redisaddr.Omitted)
	}
}

// safePart returns the start of a server's text that has no password.
func safePart(text, password string) string {
	searched := text
	if match := loginReply.FindStringIndex(text); match != nil {
		// The match is not searched: a gap in a well-known text would reveal the password.
		searched = text[:match[0]]
		text = text[:match[1]]
	}
	start := len(parsedStart.FindString(searched))
	if i := indexPassword(searched[start:], password); i >= 0 {
		return text[:start+i]
	}
	return text
}

// indexPassword returns where text has the password, or -1. A short password does not count as a
// part of a longer word or number.
func indexPassword(text, password string) int {
	password = strings.TrimSpace(password) // Redis replaces a line break
	if len(password) >= passwordStart {
		return strings.Index(text, password[:passwordStart])
	}
	isWordAt := func(i int) bool {
		inText := i >= 0 && i < len(text)
		return inText && (text[i] >= utf8.RuneSelf || unicode.In(rune(text[i]), unicode.L, unicode.Nd))
	}
	for i := 0; i < len(text) && password != ""; i++ {
		if strings.HasPrefix(text[i:], password) && !isWordAt(i-1) && !isWordAt(i+len(password)) {
			return i
		}
	}
	return -1
}

// A cutReply is the start of an error reply. It does not wrap the whole, because error trackers
// print each error of a chain.
type cutReply string

func (r cutReply) Error() string { return string(r) }

// RedisError implements redis.Error.
func (cutReply) RedisError() {}
