package diagnosis

import (
	"errors"
	"regexp"
	"strings"

	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

var (
	readOnly = Diagnosis{
		Headline: "Redis is read-only",
		Cause:    "a replica or a read-only server",
		Remedy: "point the client at the primary, by an address that follows failovers; no two" +
			" nodes may share a primary; if a failover is in progress, just wait",
	}
	tooFewReplicas = Diagnosis{
		Headline: "Redis has too few replicas to accept writes",
		Cause:    "refuses writes without enough replicas",
		Remedy:   "reconnect its Redis replicas; see docs/failovers.md#min-replicas-to-write",
	}
	migrating = Diagnosis{
		Headline: "the Redis Cluster is moving the keys",
		Cause:    "the keys are being moved to another member of the Redis Cluster",
		Remedy:   "finish the slot migration",
	}
	wrongPassword = Diagnosis{
		Headline: "Redis refuses the password",
		Cause:    "refused the password",
		Remedy: "correct the user and password in the client's address or options, as in" +
			" redis://user:password@host, with special characters percent-encoded; if both are" +
			" right, create or enable that user on the server",
	}
	sentinelLogin = Diagnosis{
		Headline: "the sentinels refuse the login",
		Cause:    "the login at the sentinels failed",
		Remedy: "correct the user and password before the host, as in" +
			" redis://:password@sentinel:26379, with special characters percent-encoded",
	}
	primaryLogin = Diagnosis{
		Headline: "the primary refuses the login",
		Cause:    "the login at the primary failed",
		Remedy: "correct the options username and password of the address, as in" +
			" &password=secret, with special characters percent-encoded, also + as %2B",
	}
	noLogin = Diagnosis{
		Headline: "Redis accepts no login",
		Cause:    "has no AUTH command",
		Remedy: "remove the password from the client's address or options; if the server needs" +
			" it, stop renaming AUTH",
	}
	tooManyClients = Diagnosis{
		Headline: "Redis has too many connections",
		Cause:    "has too many connections",
		Remedy:   "close unused connections to the server, or raise its maxclients",
	}
	protectedMode = Diagnosis{
		Headline: "Redis is in protected mode",
		Cause:    "accepts only connections from its own machine",
		Remedy:   "set a password on the server, and put it into the client's address or options",
	}
	forbiddenInScripts = Diagnosis{
		Headline: "Redis refuses a command in scripts",
		Cause:    "refuses a command in scripts, probably TIME",
		Remedy:   "allow it, or use a server that does; see docs/redis.md",
	}
)

// replies has the diagnoses by error code. ERR says nothing, so the reply's first words follow it.
var replies = map[string]Diagnosis{
	"NOAUTH": {
		Headline: "Redis requires a password",
		Cause:    "requires a password",
		Remedy: "put the password into the client's address or options; note the colon in" +
			" redis://:password@host",
	},
	"WRONGPASS":            wrongPassword,
	"ERR invalid password": wrongPassword,
	"ERR AUTH": {
		Headline: "Redis expects no password",
		Cause:    "has no password",
		Remedy: "set the password on the server, or remove it from the client's address or" +
			" options",
	},
	"NOPERM": {
		Headline: "the Redis user lacks permissions",
		Cause:    "the user lacks permissions",
		Remedy: "run ACL LOG on the server to see what it denies, and grant the user those" +
			" permissions; see docs/redis.md#permissions",
	},
	"OOM": {
		Headline: "Redis is out of memory",
		Cause:    "out of memory",
		Remedy: "raise the server's maxmemory, and keep the policy noeviction; the memory may hold" +
			" other applications' data, or this library's keys ql:h:*, which you must not delete;" +
			" see docs/locks.md#what-stays-on-redis",
	},
	"MISCONF": {
		Headline: "Redis cannot write to its disk",
		Cause:    "refuses writes because it cannot save to disk",
		Remedy: "keep the server running, because its data is not saved; read its log, and check" +
			" the server's disk for space, permissions and faults; once it works, run BGSAVE",
	},
	"READONLY":   readOnly,
	"NOREPLICAS": tooFewReplicas,
	"MASTERDOWN": {
		Headline: "Redis is a replica without a primary",
		Cause:    "a replica that has lost its primary",
		Remedy:   "check the primary, and list only an address that leads to it",
	},
	"LOADING": {
		Headline: "Redis is loading its data",
		Cause:    "still loading its data",
		Remedy:   "wait until the server has loaded it",
	},
	"BUSY": {
		Headline: "Redis is busy with a script",
		Cause:    "busy running a script",
		Remedy: "wait for the script, or end it with SCRIPT KILL or FUNCTION KILL, which stop only" +
			" one that has not written",
	},
	"WRONGTYPE": {
		Headline: "Redis has other data under a key",
		Cause:    "the name is in use for something that is not a lock",
		Remedy:   "rename the lock, or give each application its own Prefix",
	},
	"ERR max number of clients": tooManyClients,
	"DENIED":                    protectedMode,
	"ERR DB index": {
		Headline: "Redis has no database with this number",
		Cause:    "has no database with this number",
		Remedy: "correct or remove the database number in the address; a Valkey cluster has" +
			" only database 0 unless cluster-databases is set",
	},
	"ERR SELECT is not allowed": {
		Headline: "Redis has no database with this number",
		Cause:    "a Redis Cluster has only database 0",
		Remedy: "remove the database number from the address, and separate applications by" +
			" Prefix",
	},
	"ERR unknown command": {
		Headline: "Redis lacks a command",
		Cause:    "lacks a command; it may be a sentinel or a proxy",
		Remedy:   "check that the address leads to Redis itself, and that no command is renamed",
	},
	"MOVED": {
		Headline: "the keys are on another member of the Redis Cluster",
		Cause:    "the keys are on another member of the Redis Cluster",
		Remedy:   "if this persists, check that Prefix has a hash tag, such as \"{myapp}:\"",
	},
	"ASK":      migrating,
	"TRYAGAIN": migrating,
	"CROSSSLOT": {
		Headline: "the keys are in different hash slots",
		Cause:    "the keys are in different hash slots of the Redis Cluster",
		// Redis Enterprise can take the last braces of a key for its hash tag, and not the first.
		Remedy: "if Prefix has a hash tag, remove the braces from the name of the lock or job;" +
			" otherwise set one, such as Prefix: \"{myapp}:\"",
	},
	"CLUSTERDOWN": {
		Headline: "the Redis Cluster is down",
		Cause:    "the Redis Cluster is down",
		Remedy: "find the failed members with CLUSTER NODES, and start or reconnect them; if none" +
			" has failed, assign the hash slots that no member serves",
	},
}

// refusedInScript matches the replies to a script whose command is forbidden in scripts, or was
// renamed. They do not name the command.
var refusedInScript = regexp.MustCompile(`command (is not allowed|called) from (Lua )?script`)

// unknownAuth matches the reply of a server without AUTH.
var unknownAuth = regexp.MustCompile(`(?i)^ERR unknown command\W+auth\b`)

// ofReply diagnoses err if it is an error reply with a known meaning.
func ofReply(err error) (_ Diagnosis, ok bool) {
	text := redisnode.ReplyText(err)
	switch {
	case text == "":
		return Diagnosis{}, false
	case errors.Is(err, fault.ErrSentinelLogin):
		return sentinelLogin, true
	case errors.Is(err, fault.ErrPrimaryLogin):
		return primaryLogin, true
	case redisnode.IsSentinelFailure(err):
		return noPrimary, true
	case unknownAuth.MatchString(text):
		return noLogin, true
	}
	if d, ok := replies[redisnode.ErrorCode(text)]; ok {
		return d, true
	}
	for start, d := range replies {
		if strings.HasPrefix(text+" ", start+" ") {
			return d, true
		}
	}
	return forbiddenInScripts, refusedInScript.MatchString(text)
}
