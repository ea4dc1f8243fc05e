package script

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"
)

// The first letter of a reply.
const (
	Done          = '+' // granted, extended, raised or released
	Ours          = '=' // the key was already ours
	OtherOwner    = '-' // the key belongs to another client
	NoKey         = '0' // the key does not exist
	Quarantined   = '~' // the node's dataset is too new to vote
	WrongDataset  = '!' // the node's dataset is not the expected one
	TooFewServers = 'f' // admit: too few of the node's servers are connected
	Unconfirmed   = 'c' // admit: repeat the admission with Reply.Stamp
	Exists        = 'x' // admit in the mode "see": the node is not admitted
	Early         = 'e' // claim: by the node's clock the tick is not due yet
	Conflict      = 'm' // commit, confirm: a record of another claim or leader prevents the write
	Watch         = 'w' // note: the job may have a run that the announced schedule does not list
)

// EmptyToken is the owner token reported for a key with an empty value, as redis-cli displays it.
// This library never writes such a value. The key still blocks the lock, and "" would mean that the
// lock is free.
const EmptyToken = `""`

// EarlierWaiter is the owner token that await.lua reports while it keeps a free lock for another
// client. Its random part is empty, so it wins every tie.
const EarlierWaiter = "ql1:an earlier waiter/"

// ReleasedToWaiter is the reply of a release that has notified a waiter.
const ReleasedToWaiter = "+ w"

// A Reply is the parsed reply of a script. Times count from the Unix epoch, by the node's clock.
// Since, VotesFrom and MaxTTL are 0 if the restart guard is off.
type Reply struct {
	Letter       byte
	Time         time.Duration // the node's clock; 0 if the script does not read it
	Since        time.Duration // when the node's dataset began
	VotesFrom    time.Duration // when the node starts voting; 0 if an operator admitted it
	MaxTTL       time.Duration // the largest MaxTTL that any client has sent to the node
	Counter      uint64        // the fencing counter; 0 means the proposed token. Exists: 1 or 0
	Left         time.Duration // OtherOwner: the key's remaining TTL; negative if it never expires
	Holder       string        // OtherOwner: the owner token
	WaitersAhead int           // OtherOwner, await: the clients ahead in the wait queue
	Servers      int           // admit: the node's servers; 0 if it never had a Redis replica
	Stamp        int64         // Unconfirmed: a number that only the replying server has
}

// The optional parts of a reply.
const (
	WithTime, WithoutTime       = true, false // the node's clock follows the letter
	withWaiters, withoutWaiters = true, false // a refusal has the number of waiters ahead
)

// ParseAcquire parses the reply of acquire.lua.
func ParseAcquire(text string) (Reply, error) { return parseAcquire(text, withoutWaiters) }

// ParseAwait parses the reply of await.lua.
func ParseAwait(text string) (Reply, error) { return parseAcquire(text, withWaiters) }

func parseAcquire(text string, queued bool) (Reply, error) {
	reply, rest, err := ParseHead(text, "+=-~!", WithTime)
	if err != nil {
		return Reply{}, err
	}
	if rest, err = parseNode(&reply, rest); err != nil {
		return Reply{}, BadReply(text)
	}
	hasKey := reply.Letter == Done || reply.Letter == Ours
	switch {
	case reply.Letter == OtherOwner && queued:
		ahead, after, err := CutNumber(rest)
		if err != nil || ahead > maxWaitersAhead {
			return Reply{}, BadReply(text)
		}
		reply.WaitersAhead = int(ahead)
		rest = after
	case hasKey && rest != "":
		counter, after, err := CutNumber(rest)
		if err != nil {
			return Reply{}, BadReply(text)
		}
		reply.Counter = uint64(counter)
		rest = after
	}
	return parseEnd(reply, rest, text)
}

// ParseAdmit parses the reply of admit.lua.
func ParseAdmit(text string) (Reply, error) {
	if text == "x0" || text == "x1" {
		return Reply{Letter: Exists, Counter: uint64(text[1] - '0')}, nil
	}
	if text != "" && text[0] == Unconfirmed {
		stamp, rest, err := CutNumber(text[1:])
		if err != nil || rest != "" {
			return Reply{}, BadReply(text)
		}
		return Reply{Letter: Unconfirmed, Stamp: stamp}, nil
	}
	reply, rest, err := ParseHead(text, "+=f", text != "" && text[0] != TooFewServers)
	if err != nil {
		return Reply{}, err
	}
	if reply.Letter != TooFewServers {
		if rest, err = parseNode(&reply, rest); err != nil {
			return Reply{}, BadReply(text)
		}
	}
	servers, rest, err := CutNumber(rest)
	if err != nil || rest != "" || servers > maxServers {
		return Reply{}, BadReply(text)
	}
	reply.Servers = int(servers)
	return reply, nil
}

// maxWaitersAhead is the largest queue position that await.lua reports.
const maxWaitersAhead = 100

// maxServers exceeds the number of servers of any real node.
const maxServers = 1 << 16

// parseNode parses the three fields from ql:node.
func parseNode(reply *Reply, rest string) (string, error) {
	var fields [3]int64
	var err error
	for i := range fields {
		if fields[i], rest, err = CutNumber(rest); err != nil {
			return "", err
		}
	}
	reply.Since = ToDuration(fields[0], time.Microsecond)
	reply.VotesFrom = ToDuration(fields[1], time.Microsecond)
	reply.MaxTTL = ToDuration(fields[2], time.Millisecond)
	return rest, nil
}

// ParseInspect parses the reply of inspect.lua.
func ParseInspect(text string) (Reply, error) {
	reply, rest, err := ParseHead(text, "0-", WithTime)
	if err != nil {
		return Reply{}, err
	}
	counter, rest, err := CutNumber(rest)
	if err != nil {
		return Reply{}, BadReply(text)
	}
	reply.Counter = uint64(counter)
	return parseEnd(reply, rest, text)
}

// ParseSwap parses the reply of swap.lua.
func ParseSwap(text string) (Reply, error) {
	reply, rest, err := ParseHead(text, "+0-~!", WithTime)
	if err != nil {
		return Reply{}, err
	}
	if rest, err = parseNode(&reply, rest); err != nil {
		return Reply{}, BadReply(text)
	}
	return parseEnd(reply, rest, text)
}

// ParseExtend parses the reply of extend.lua.
func ParseExtend(text string) (Reply, error) { return ParseShort(text, WithTime) }

// NodeTime returns the node's time from the reply of a timed script, or 0 if the reply has none.
func NodeTime(text string) time.Duration {
	reply, _, err := ParseHead(text, "+=-0~!e", WithTime)
	if err != nil {
		return 0
	}
	return reply.Time
}

// ParseRelease parses the reply of release.lua, leave.lua or raise.lua.
func ParseRelease(text string) (Reply, error) {
	if text == ReleasedToWaiter {
		return Reply{Letter: Done}, nil
	}
	return ParseShort(text, WithoutTime)
}

// ParseShort parses a reply that says only whether the key was ours, absent or another's.
func ParseShort(text string, timed bool) (Reply, error) {
	reply, rest, err := ParseHead(text, "+0-", timed)
	if err != nil {
		return Reply{}, err
	}
	return parseEnd(reply, rest, text)
}

// ParseHead parses the letter and, if the script is timed, the node's time.
func ParseHead(text, letters string, timed bool) (Reply, string, error) {
	if text == "" || strings.IndexByte(letters, text[0]) < 0 {
		return Reply{}, "", BadReply(text)
	}
	reply, rest := Reply{Letter: text[0]}, text[1:]
	if !timed {
		return reply, rest, nil
	}
	sec, rest, err := CutNumber(rest)
	if err != nil || sec > maxSeconds {
		return Reply{}, "", BadReply(text)
	}
	usec, rest, err := CutNumber(rest)
	if err != nil || usec >= 1e6 {
		return Reply{}, "", BadReply(text)
	}
	reply.Time = time.Duration(sec)*time.Second + time.Duration(usec)*time.Microsecond
	return reply, rest, nil
}

// maxSeconds is the latest node time that fits into a time.Duration, in the year 2262.
const maxSeconds = 9_223_372_035

// parseEnd parses the end of a reply. Only OtherOwner has one: the key's TTL and its owner token.
func parseEnd(reply Reply, rest, text string) (Reply, error) {
	if reply.Letter == OtherOwner {
		return parseOtherOwner(reply, rest, text)
	}
	if rest != "" {
		return Reply{}, BadReply(text)
	}
	return reply, nil
}

func parseOtherOwner(reply Reply, rest, text string) (Reply, error) {
	negative := strings.HasPrefix(rest, " -")
	if negative {
		rest = " " + rest[2:]
	}
	left, rest, err := CutNumber(rest)
	if err != nil || len(rest) < 1 || rest[0] != ' ' {
		return Reply{}, BadReply(text)
	}
	if negative {
		left = -left
	}
	reply.Left = ToDuration(left, time.Millisecond)
	reply.Holder = cmp.Or(rest[1:], EmptyToken)
	return reply, nil
}

// ToDuration returns n units, or the longest time.Duration if that would overflow.
func ToDuration(n int64, unit time.Duration) time.Duration {
	if n > int64(math.MaxInt64/unit) {
		return math.MaxInt64
	}
	return time.Duration(n) * unit
}

// CutNumber parses a space and a number, and returns the remaining text. More than 16 digits are an
// error: Lua cannot represent them exactly, and converting them could overflow.
func CutNumber(text string) (int64, string, error) { return CutNumberAfter(' ', text) }

// CutNumberAfter is like CutNumber, with another separator.
func CutNumberAfter(separator byte, text string) (int64, string, error) {
	if len(text) < 2 || text[0] != separator {
		return 0, "", BadReply(text)
	}
	var n int64
	i := 1
	for ; i < len(text) && text[i] >= '0' && text[i] <= '9'; i++ {
		if i > 16 {
			return 0, "", BadReply(text)
		}
		n = n*10 + int64(text[i]-'0')
	}
	if i == 1 {
		return 0, "", BadReply(text)
	}
	return n, text[i:], nil
}

// BadReply returns the error for a reply that none of the scripts produces. It quotes only the
// start of the reply, because a hostile node can send any amount of data.
func BadReply(text string) error {
	const maxQuoted = 64
	if len(text) > maxQuoted {
		text = text[:maxQuoted]
	}
	return fmt.Errorf("answered nonsense: %q", text)
}
