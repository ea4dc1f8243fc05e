package script

import (
	_ "embed"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// FieldsText is a fragment that the scripts of jobs use too.
//
//go:embed fields.lua
var FieldsText string

//go:embed lists.lua
var listsText string

//go:embed findkeys.lua
var findKeysText string

// Lists records the client's list of nodes, and reads those of all clients. It is not Timed,
// although its reply has the node's time: a damaged reply must not pass for a clock step, which
// would cost the node its vote.
var Lists = New("lists", FieldsText+listsText, 1, UsesSpares)

// FindKeys reports which of four keys exist.
var FindKeys = New("findkeys", findKeysText, 4)

// The limits of lists.lua.
const (
	MaxLists    = 32     // on one node; the oldest gives way
	MaxListSize = 12_000 // of a field and its value, in bytes
)

// A ListsReply is a reply of lists.lua.
type ListsReply struct {
	Time    time.Duration // the node's clock
	Name    string        // of the node; "" if no client has named it
	NameAge time.Duration
	Lists   []StoredList // newest first
}

// A StoredList is a list of nodes as one node stores it.
type StoredList struct {
	Field, Details string
	Age            time.Duration // since the last write
	DateAge        time.Duration // since a client last began to read these names; at least Age
	Standing       Standing
}

// A Standing says whether the clients of a list grant locks.
type Standing struct {
	State string
	At    time.Duration // counted from now: since when they grant, or until when they wait
	Rival string        // for ListWaits: describes the list that they wait for
}

// The states of a Standing.
const (
	ListUnranked  = "" // the details have no standing, and the clients never wait
	ListUndecided = "new"
	ListGrants    = "grants"
	ListWaits     = "waits"
)

var standingLine = regexp.MustCompile(`\n(?:new|(grants) (\d{1,16})|(waits) (\d{1,16}) (.+))$`)

// parseStanding parses the last line of a list's details. now is the node's time.
func parseStanding(details string, now time.Duration) Standing {
	match := standingLine.FindStringSubmatch(details)
	if match == nil {
		return Standing{State: ListUnranked}
	}
	us, err := strconv.ParseUint(match[2]+match[4], 10, 53)
	if err != nil {
		return Standing{State: ListUndecided}
	}
	return Standing{State: match[1] + match[3], At: time.Duration(us)*time.Microsecond - now,
		Rival: match[5]}
}

// ParseLists parses the reply of lists.lua.
func ParseLists(text string) (ListsReply, error) {
	head, texts, err := ParseTexts(text)
	if err != nil || len(texts)%4 != 2 || len(texts)/4 > MaxLists {
		return ListsReply{}, BadReply(text)
	}
	valid := nodeName.MatchString(texts[0])
	age := func(digits string) time.Duration {
		ms, err := strconv.ParseUint(digits, 10, 42) // 139 years; two such ages fit a Duration
		valid = valid && err == nil
		return time.Duration(ms) * time.Millisecond
	}
	reply := ListsReply{Time: head.Time, Name: texts[0], NameAge: age(texts[1])}
	for rest := texts[2:]; len(rest) > 0; rest = rest[4:] {
		valid = valid && len(rest[0])+len(rest[3]) <= MaxListSize
		reply.Lists = append(reply.Lists, StoredList{Field: rest[0], Age: age(rest[1]),
			DateAge: age(rest[2]), Details: rest[3], Standing: parseStanding(rest[3], head.Time)})
	}
	if !valid {
		return ListsReply{}, BadReply(text)
	}
	return reply, nil
}

// nodeName matches the names that lists.lua accepts for a node, and "" for a node without one.
var nodeName = regexp.MustCompile(`^[0-9A-Za-z]{0,32}$`)

// ParseFindKeys parses the reply of findkeys.lua. The result has one element for each key.
func ParseFindKeys(text string) ([]bool, error) {
	digits, ok := strings.CutPrefix(text, "+")
	if !ok || len(digits) != FindKeys.Keys || strings.Trim(digits, "01") != "" {
		return nil, BadReply(text)
	}
	exists := make([]bool, len(digits))
	for i := range exists {
		exists[i] = digits[i] == '1'
	}
	return exists, nil
}
