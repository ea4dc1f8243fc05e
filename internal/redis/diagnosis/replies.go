package diagnosis

import (
	"errors"
	"regexp"
	"strings"

	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// replies has the causes by error code. ERR says nothing, so the reply's first words follow it.
var replies = map[string]fault.Cause{
	"ASK":         fault.Migrating,
	"BUSY":        fault.Busy,
	"CLUSTERDOWN": fault.ClusterDown,
	"CROSSSLOT":   fault.CrossSlot,
	"DENIED":      fault.ProtectedMode,
	"LOADING":     fault.Loading,
	"MASTERDOWN":  fault.LostPrimary,
	"MISCONF":     fault.CannotSave,
	"MOVED":       fault.Moved,
	"NOAUTH":      fault.NeedsPassword,
	"NOPERM":      fault.NoPermission,
	"NOREPLICAS":  fault.TooFewReplicas,
	"OOM":         fault.OutOfMemory,
	"READONLY":    fault.ReadOnly,
	"TRYAGAIN":    fault.Migrating,
	"WRONGPASS":   fault.WrongPassword,
	"WRONGTYPE":   fault.WrongType,

	"ERR AUTH":                  fault.NoPassword,
	"ERR DB index":              fault.NoDatabase,
	"ERR SELECT is not allowed": fault.OnlyDatabase0,
	"ERR invalid password":      fault.WrongPassword,
	"ERR max number of clients": fault.TooManyClients,
	"ERR unknown command":       fault.UnknownCommand,
}

// refusedInScript matches the replies to a script whose command is forbidden in scripts, or was
// renamed. They do not name the command.
var refusedInScript = regexp.MustCompile(`command (is not allowed|called) from (Lua )?script`)

// unknownAuth matches the reply of a server without AUTH.
var unknownAuth = regexp.MustCompile(`(?i)^ERR unknown command\W+auth\b`)

// ofReply returns the cause if err is an error reply with a known meaning, and otherwise "".
func ofReply(err error) fault.Cause {
	text := redisnode.ReplyText(err)
	switch {
	case text == "":
		return ""
	case errors.Is(err, fault.SentinelLogin):
		return fault.SentinelLogin
	case errors.Is(err, fault.PrimaryLogin):
		return fault.PrimaryLogin
	case IsSentinelFailure(err):
		return fault.NoPrimary
	case unknownAuth.MatchString(text):
		return fault.NoLogin
	}
	if cause, ok := replies[redisnode.ErrorCode(text)]; ok {
		return cause
	}
	for start, cause := range replies {
		if strings.HasPrefix(text+" ", start+" ") {
			return cause
		}
	}
	if refusedInScript.MatchString(text) {
		return fault.ForbiddenInScripts
	}
	return ""
}
