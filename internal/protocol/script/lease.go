package script

import (
	_ "embed"
	"strings"
	"time"
)

//go:embed confirm.lua
var confirmText string

// ConfirmLease checks that a leader still holds its lock. It needs no order, so the calls for all
// jobs of a leader share a round trip.
var ConfirmLease = New("confirm", confirmText, 2, Timed, NeedsKey, UsesSpares, Unordered)

// ParseConfirmLease parses the reply of confirm.lua. If the letter is Conflict, Left is the time
// until this leader is far enough past the previous leader's last tick.
func ParseConfirmLease(text string) (Reply, error) {
	if !strings.HasPrefix(text, string(rune(Conflict))) {
		return ParseShort(text, WithTime)
	}
	reply, rest, err := ParseHead(text, "m", WithTime)
	if err != nil {
		return Reply{}, err
	}
	missing, rest, err := CutNumber(rest)
	if err != nil || rest != "" {
		return Reply{}, BadReply(text)
	}
	reply.Left = ToDuration(missing, time.Millisecond)
	return reply, nil
}
