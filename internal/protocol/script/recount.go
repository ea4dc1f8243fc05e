package script

import (
	_ "embed"
	"time"
)

//go:embed recount.lua
var recountText string

// Recount lowers the number of a node's servers, once its majority has been gone for long enough.
var Recount = New("recount", ReadText+recountText, 1)

// The letters of Recount, besides Done, Quarantined and WrongDataset.
const (
	Unchecked   = '?' // the next check would start the wait
	Interrupted = 'g' // the checks had a gap
)

// A RecountReply is the reply to Recount.
type RecountReply struct {
	Letter    byte
	Left      time.Duration // until the node votes, if the checks continue
	PhaseLeft time.Duration // until a check can start or end the quarantine
}

// ParseRecount parses the reply to Recount.
func ParseRecount(text string) (RecountReply, error) {
	head, rest, err := ParseHead(text, "+~?g!", WithoutTime)
	if err != nil {
		return RecountReply{}, err
	}
	left, rest, err := CutNumber(rest)
	if err != nil {
		return RecountReply{}, BadReply(text)
	}
	phaseLeft, rest, err := CutNumber(rest)
	if err != nil || rest != "" {
		return RecountReply{}, BadReply(text)
	}
	return RecountReply{Letter: head.Letter, Left: ToDuration(left, time.Millisecond),
		PhaseLeft: ToDuration(phaseLeft, time.Millisecond)}, nil
}
