package redisinfo

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// ServerInfo is what a node reports in INFO and CONFIG. Fields that it does not report are zero.
type ServerInfo struct {
	RunID    string // identifies the process; two addresses with the same RunID are one server
	Version  string // such as "8.6.3" for Redis, or "Valkey 9.1.2"
	Role     string // "master", "slave", "sentinel"
	Primary  string // host:port of the primary, if this is a Redis replica
	Cluster  bool
	Evicts   string        // the maxmemory-policy, if it can evict keys
	Replicas int           // connected Redis replicas
	Lag      time.Duration // min-replicas-max-lag

	MinReplicas, GoodReplicas int // writes fail while GoodReplicas < MinReplicas

	// Identity is the master_replid of the dataset that the next two fields describe.
	Identity string
	// Replicated is how many bytes this process has received by replication, or "" before Redis 7.0.
	Replicated string
	// Sync says whether the server writes each change to disk before it replies.
	Sync Sync

	NoAppendOnlyFile bool // INFO says that the server has none
	HasEvicted       bool // it has evicted a key of any application
	MayEvict         bool // its policy is not noeviction; maxmemory can be set at any time
	RewritePending   bool // a rewrite of that file is scheduled, is running or has failed

	Dragonfly bool // the server is Dragonfly, which imitates Redis
	Garnet    bool // the server is Garnet, which does so too
	Upstash   bool // the server is one of Upstash

	FollowsSlot bool   // the node is a whole Redis Cluster, and follows the primary of its slot
	Server      string // the address that answered, if the node can move between servers

	Info string // the INFO reply, if it has a master_replid
}

// beforeScriptCheck matches the versions of Redis before 6.0.17, and from 6.2.0 to 6.2.6.
var beforeScriptCheck = regexp.MustCompile(`^([1-5]\..*|6\.0\.(\d|1[0-6])|6\.2\.[0-6])$`)

// IgnoresMinReplicas reports whether min-replicas-to-write is set on a server that does not apply
// it to scripts.
func IgnoresMinReplicas(s ServerInfo) bool {
	return s.MinReplicas > 0 && beforeScriptCheck.MatchString(s.Version)
}

// Sync is what CONFIG GET shows about a server's append-only file.
type Sync uint8

// The values of Sync.
const (
	SyncUnknown Sync = iota // the server refuses CONFIG GET
	SyncLater               // a crash can lose acknowledged writes
	SyncAlways              // each write is on disk before its reply is sent
)

// ParseSync parses the reply to CONFIG GET *append*. The field aof_enabled of INFO would not do,
// because it is 0 while the server loads the file.
func ParseSync(config map[string]string) Sync {
	switch {
	case len(config) == 0:
		return SyncUnknown
	case config["appendonly"] == "yes" && config["appendfsync"] == "always" &&
		config["no-appendfsync-on-rewrite"] == "no":
		return SyncAlways
	}
	return SyncLater
}

// ParseServerInfo parses the replies to INFO and CONFIG GET min-replicas-*.
func ParseServerInfo(info string, config map[string]string) (server ServerInfo) {
	if HasReplID(info) {
		server.Info = info
		server.Identity = ParseReplication(info).Identity
	}
	var host, port, limit, policy string
	for line := range strings.Lines(info) {
		key, value, _ := strings.Cut(strings.TrimRight(line, "\r\n"), ":")
		if showsSentinel(key, value) {
			server.Role = value
		}
		switch key {
		case "run_id":
			server.RunID = nonZeroID(value)
		case "role":
			server.Role = value
		case "aof_enabled":
			server.NoAppendOnlyFile = value == "0"
		case "aof_rewrite_scheduled", "aof_rewrite_in_progress", "aof_last_bgrewrite_status":
			server.RewritePending = server.RewritePending || value == "1" || value == "err"
		case "master_host":
			host = value
		case "master_port":
			port = value
		case "cluster_enabled":
			server.Cluster = value == "1"
		case "total_net_repl_input_bytes":
			server.Replicated = value
		case "evicted_keys":
			server.HasEvicted = value != "0"
		case "maxmemory":
			limit = value
		case "maxmemory_policy":
			policy = value
		case "connected_slaves":
			fmt.Sscan(value, &server.Replicas)
		case "min_slaves_good_slaves":
			fmt.Sscan(value, &server.GoodReplicas)
			server.MinReplicas = 1 // at least 1, or INFO would omit this line
		default:
			server.parseVersion(key, value)
		}
	}
	// Without a run_id, two addresses of one server would have two votes. A Redis replica shows the
	// master_replid of its primary, so that ID identifies only a primary.
	if server.RunID == "" && server.Role == "master" {
		server.RunID = server.Identity
	}
	if host != "" {
		server.Primary = host + ":" + port
	}
	if policy != "" && policy != "noeviction" && limit != "0" {
		server.Evicts = policy
	}
	server.MayEvict = policy != "noeviction" && (policy != "" || server.RunID != "") // not miniredis
	server.parseConfig(config)
	return server
}

// parseConfig reads the settings for replicas. Call it after INFO has been parsed.
func (s *ServerInfo) parseConfig(config map[string]string) {
	if s.MinReplicas > 0 {
		fmt.Sscan(config["min-replicas-to-write"], &s.MinReplicas)
	}
	var seconds int64
	if _, err := fmt.Sscan(config["min-replicas-max-lag"], &seconds); err == nil && seconds > 0 &&
		seconds < 1<<20 {
		s.Lag = time.Duration(seconds) * time.Second
	}
}

// parseVersion reads a field of INFO that names the product and its version. It ignores others.
func (s *ServerInfo) parseVersion(key, value string) {
	switch key {
	case "redis_version": // other servers put the version here that they are compatible with
		s.Version = cmp.Or(s.Version, value)
	case "valkey_version":
		s.Version = "Valkey " + value
	case "redict_version":
		s.Version = "Redict " + value
	case "garnet_version":
		s.Version = "Garnet " + value
		s.Garnet = true
	case "upstash_version":
		s.Version = "Upstash " + value
		s.Upstash = true
	case "dragonfly_version", "dfly_version":
		s.Version = "Dragonfly " + value
		s.Dragonfly = true
	}
}

// Replication is the part of INFO replication that the restart guard needs.
type Replication struct {
	Role, Identity   string
	PreviousIdentity string // the dataset's identity before a promotion; "" if it was never a replica
	Replicas         int    // Redis replicas that have responded within the last two seconds
	Silent           bool   // another Redis replica is still connected, but has stopped responding
	NeedsReplicas    bool   // neither min-replicas-to-write nor min-replicas-max-lag is 0
	GoodReplicas     int    // as Redis counts them for those settings
	NoReplID         bool   // INFO has no master_replid, so Identity is the run ID or NoIdentity
	ZeroID           string // the master_replid, if it is all zeros; see admit.lua
}

// NoIdentity is the identity of a server whose INFO has neither master_replid nor run_id.
const NoIdentity = "none"

// nonZeroID returns id, or "" if id is all zeros, which is how servers show a missing ID.
func nonZeroID(id string) string {
	if strings.Trim(id, "0") == "" {
		return ""
	}
	return id
}

// HasReplID reports whether INFO has a master_replid that is neither empty nor all zeros.
func HasReplID(info string) bool {
	_, rest, _ := strings.Cut(info, "master_replid:")
	rest = strings.TrimLeft(rest, "0")
	return rest != "" && rest[0] != '\r' && rest[0] != '\n'
}

// showsSentinel reports whether a field of INFO is that of a sentinel, which reports no role. The
// field is redis_mode in Redis, server_mode in Valkey, and redict_mode in Redict.
func showsSentinel(key, value string) bool {
	return value == "sentinel" && strings.HasSuffix(key, "_mode")
}

// ParseReplication parses INFO. Without master_replid the identity is the run id, a missing role
// means primary, and Redis replicas are not counted, because nothing would show a promotion.
func ParseReplication(info string) (r Replication) {
	runID, replID := "", ""
	for line := range strings.Lines(info) {
		key, value, _ := strings.Cut(strings.TrimRight(line, "\r\n"), ":")
		switch {
		case key == "role":
			r.Role = value
		case key == "run_id":
			runID = nonZeroID(value)
		case showsSentinel(key, value):
			r.Role = value
		case key == "master_replid":
			r.Identity = nonZeroID(value)
			replID = value
		case key == "master_replid2":
			r.PreviousIdentity = nonZeroID(value)
		case key == "min_slaves_good_slaves":
			r.NeedsReplicas = true
			r.GoodReplicas, _ = strconv.Atoi(value)
		case strings.HasPrefix(key, "slave") && isLiveReplica(value):
			r.Replicas++
		case strings.HasPrefix(key, "slave") && hasResponded(value):
			r.Silent = true
		}
	}
	if r.Identity == "" && info != "" {
		role, identity := cmp.Or(r.Role, "master"), cmp.Or(runID, NoIdentity)
		return Replication{Role: role, Identity: identity, NoReplID: true, ZeroID: replID}
	}
	return r
}

// hasResponded reports whether the INFO line of a Redis replica shows that it is or was live.
func hasResponded(line string) bool {
	return strings.Contains(line, "state=online") && !strings.Contains(line, "offset=0,")
}

// isLiveReplica reports whether the INFO line of a Redis replica shows it online and responding. A
// replica with offset 0 has never acknowledged anything. That excludes tools that only copy the
// data once.
func isLiveReplica(line string) bool {
	online, answers := false, false
	for field := range strings.SplitSeq(line, ",") {
		switch field {
		case "state=online":
			online = true
		case "lag=0", "lag=1":
			answers = true
		case "offset=0":
			return false
		}
	}
	return online && answers
}

// A ServerID is a checksum of a server's run ID, or 0 if none was noted. It is short because each
// vote stores one. A collision is safe: the two servers then count as one.
type ServerID uint32

// UnknownServer is the ID of a server that the restart guard has tried in vain to identify. Two
// replies with this ID may come from different processes.
const UnknownServer = ^ServerID(0)

// ServerIDOf returns the ID of the server with this run ID.
func ServerIDOf(runID string) ServerID { return ServerID(crc32.ChecksumIEEE([]byte(runID))) }
