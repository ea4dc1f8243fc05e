package script

import (
	_ "embed"
	"strings"
	"time"
)

//go:embed lasttick.lua
var lastTickText string

// LastTick reads the lease and the last tick of an election.
var LastTick = usesSpares(timed(newScript("lasttick", lastTickText, 3)))

// A LeaderTick holds the fields that confirm.lua has stored. Times count from the Unix epoch.
type LeaderTick struct {
	Mark, Asked time.Duration
	By          string
}

// ParseLastTick parses the reply of lasttick.lua.
func ParseLastTick(text string) (Reply, LeaderTick, error) {
	reply, rest, err := parseHead(text, "+", withTime)
	if err != nil {
		return Reply{}, LeaderTick{}, err
	}
	var since, mark, asked, length int64
	for _, field := range []*int64{&since, &mark, &asked, &length} {
		if *field, rest, err = cutNumber(rest); err != nil {
			return Reply{}, LeaderTick{}, badReply(text)
		}
	}
	tokens := strings.TrimPrefix(rest, " ")
	if length < 0 || length > int64(len(tokens)) {
		return Reply{}, LeaderTick{}, badReply(text)
	}
	reply.Since = toDuration(since, time.Microsecond)
	reply.Holder = tokens[length:]
	return reply, LeaderTick{Mark: toDuration(mark, time.Millisecond),
		Asked: toDuration(asked, time.Millisecond), By: tokens[:length]}, nil
}
