package jobscript

import (
	_ "embed"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

//go:embed lasttick.lua
var lastTickText string

// LastTick reads the lease and the last tick of an election.
var LastTick = script.New("lasttick", lastTickText, 3, script.Timed, script.UsesSpares)

// A LeaderTick holds the fields that confirm.lua has stored. Times count from the Unix epoch.
type LeaderTick struct {
	Mark, Asked time.Duration
	By          string
}

// ParseLastTick parses the reply of lasttick.lua.
func ParseLastTick(text string) (script.Reply, LeaderTick, error) {
	reply, rest, err := script.ParseHead(text, "+", script.WithTime)
	if err != nil {
		return script.Reply{}, LeaderTick{}, err
	}
	var since, mark, asked, length int64
	for _, field := range []*int64{&since, &mark, &asked, &length} {
		if *field, rest, err = script.CutNumber(rest); err != nil {
			return script.Reply{}, LeaderTick{}, script.BadReply(text)
		}
	}
	tokens := strings.TrimPrefix(rest, " ")
	if length < 0 || length > int64(len(tokens)) {
		return script.Reply{}, LeaderTick{}, script.BadReply(text)
	}
	reply.Since = script.ToDuration(since, time.Microsecond)
	reply.Holder = tokens[length:]
	return reply, LeaderTick{Mark: script.ToDuration(mark, time.Millisecond),
		Asked: script.ToDuration(asked, time.Millisecond), By: tokens[:length]}, nil
}
