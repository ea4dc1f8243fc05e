package redlock

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/quorum"
)

// Defaults of Config.
const (
	DefaultTTL         = 10 * time.Second
	DefaultNodeTimeout = 250 * time.Millisecond
	DefaultDriftFactor = 0.01 // of locks WithoutRenewal; 0.16 for those that renew themselves

	DefaultConnectTimeout = redisnode.DefaultConnectTimeout // 5 s
)

// renewedDriftFactor is the default for locks that renew themselves. chrony corrects a clock by up to
// 1 s in 12. If a node's clock is made faster so and the holder's slower, a key ends 2/13 of its TTL
// too early. A lock that renews itself loses nothing by the shorter validity, unless it is cut off. A
// lock that does not could lose time that its work needs.
const renewedDriftFactor = 0.16

// Limits of Config and of names.
const (
	// MaxTTL is the longest Config.MaxTTL. Locks can be held for longer, because they are renewed.
	MaxTTL = 7 * 24 * time.Hour
	// MaxNameLen is the longest name, in bytes.
	MaxNameLen = 1024
	// MaxIdentityLen is the longest Config.Identity, in bytes.
	MaxIdentityLen = 128
)

// Config says which nodes to use, and how. The zero value of a field means its default. New reports
// all faults of a Config together, in one error that matches ErrInvalid and names the fields.
type Config struct {
	// Addrs are the addresses of the nodes: host:port, redis://user:pass@host:port/db, rediss://
	// (TLS) or unix:///path. The nodes must be independent of each other: not replicas of one
	// another, and not members of one cluster. Use an odd number: four nodes tolerate no more
	// failures than three. All clients need the same nodes: while some have other ones, two can hold
	// one lock. Set either Addrs or Clients.
	Addrs []string

	// Clients are the nodes as go-redis clients of your own, for what an address cannot express:
	// TLS with your CA, ACL users, Sentinel fail-over. They stay yours: Close does not close them.
	// NodeTimeout holds on top of their time-outs and retries. Without retries, a node whose connections
	// all end at once can count as failing for a moment. And a reply of a node in Addrs may have at
	// most 1 MiB, but go-redis allocates whatever length a hostile node announces.
	Clients []*redis.Client

	// TTL is how long a lock outlives a holder that died, and so how long others then wait for it.
	// A living holder renews it. Default 10 s, at least 1 ms, at most MaxTTL.
	TTL time.Duration

	// MaxTTL is the longest TTL that a lock may ask for. A node that has lost its memory gives no
	// vote for this long. If the users of the nodes have different values, the largest counts, so
	// use the same everywhere. Default TTL.
	MaxTTL time.Duration

	// NodeTimeout is how long one node may take to answer; after that it counts as a node without a
	// vote. TryLock and Unlock take at most twice as long. Default 250 ms, or TTL/4 if that is
	// less. At most TTL/4, so that a lock has most of its life left when it is won.
	NodeTimeout time.Duration

	// ConnectTimeout is how long making a connection to a node may take: looking up its name, TLS
	// and AUTH included. Default 5 s. Connections are made in the background, and no call waits
	// longer for them than for an answer. Meanwhile the node gives no vote, and errors say that it
	// is "still connecting". So if connecting takes longer than 2 x NodeTimeout, the first TryLock
	// of a new Client fails with ErrNoQuorum; Lock waits. The limits of Clients hold as well.
	ConnectTimeout time.Duration

	// DriftFactor is how far two clocks may drift apart, as a share of the time that passes. Each
	// validity is shortened by TTL*DriftFactor + 2 ms, as the Redlock specification has it. Default
	// 0.16 for locks that renew themselves, which covers clocks that are being corrected, and 0.01
	// WithoutRenewal. A value that is set counts for both; above 0 and below 0.5.
	DriftFactor float64

	// RenewEvery is how often a held lock is renewed. Default TTL/3, and at most that, so that
	// there is time to repeat a renewal that failed.
	RenewEvery time.Duration

	// Prefix is put before every key, to keep applications on the same nodes apart. It should end
	// in a separator, such as "billing:". Default none: then the key of a lock is its name, as with
	// redsync, and the locks of both libraries exclude each other. A Prefix with which a key could
	// begin with "ql:" is refused.
	Prefix string

	// Identity names this client to others that want the same lock, and in errors. Default
	// host:pid. Printable, at most 128 bytes.
	Identity string

	// DisableRestartGuard lets nodes that lost their memory vote at once. Then two clients can hold
	// the same lock after a node restarted without its data, and fencing tokens can fall.
	DisableRestartGuard bool

	// TrustReplicas is your promise that no Redis replica of these nodes is ever promoted while its
	// primary may still be alive. Without it, a node that has or had replicas votes only while more
	// than half of its servers are there, the primary included.
	TrustReplicas bool

	// lookOnly is for the command: Nodes writes nothing, not even on a node never spoken to.
	lookOnly bool

	// Logger gets warnings and errors, and a note of each node at the first contact, and when one
	// that failed answers again. Default slog.Default().
	Logger *slog.Logger

	// Observer has functions that are called when something happens, for metrics and logs. Default
	// none.
	Observer *Observer
}

// withDefaults fills in what was left out and refuses what cannot be, all faults at once.
func (cfg Config) withDefaults() (Config, error) {
	var faults []error
	fault := func(format string, args ...any) { faults = append(faults, invalid(format, args...)) }

	cfg.Clients = slices.Clone(cfg.Clients) // the caller may use the slice for something else
	cfg.checkNodes(fault)
	cfg.fillDurations()
	cfg.checkDurations(fault)
	if factor := cfg.driftFactor(true); !(factor > 0 && factor < 0.5) {
		fault("DriftFactor %v: must be between 0 and 0.5", factor)
	} else if cfg.TTL >= time.Millisecond {
		if drift := quorum.Drift(cfg.TTL, factor); drift >= cfg.TTL {
			fault("TTL %v: no validity is left after the drift allowance of %v", cfg.TTL, drift)
		}
	}
	if cfg.Identity == "" {
		cfg.Identity = defaultIdentity()
	}
	if err := checkIdentity(cfg.Identity); err != "" {
		fault("Identity %s: %s", safetext.Quoted(cfg.Identity), err)
	}
	if len(cfg.Prefix) > MaxNameLen {
		fault("Prefix: %d bytes, at most %d", len(cfg.Prefix), MaxNameLen)
	}
	if p := cfg.Prefix; p != "" && (strings.HasPrefix(p, ownKeys) || strings.HasPrefix(ownKeys, p)) {
		fault("Prefix %s: could produce keys that begin with %q, which is reserved",
			safetext.Quoted(p), ownKeys)
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	return cfg, errors.Join(faults...)
}

// driftFactor is the drift factor of a lock.
func (cfg *Config) driftFactor(renews bool) float64 {
	switch {
	case cfg.DriftFactor != 0:
		return cfg.DriftFactor
	case renews:
		return renewedDriftFactor
	}
	return DefaultDriftFactor
}

func (cfg *Config) fillDurations() {
	if cfg.TTL == 0 {
		cfg.TTL = DefaultTTL
		if cfg.MaxTTL > 0 {
			cfg.TTL = min(cfg.TTL, cfg.MaxTTL)
		}
	}
	if cfg.MaxTTL == 0 {
		cfg.MaxTTL = cfg.TTL
	}
	ttl := cfg.TTL
	if ttl < time.Millisecond { // a fault, which must not lead to faults of the other fields
		ttl = DefaultTTL
	}
	if cfg.NodeTimeout == 0 {
		cfg.NodeTimeout = min(DefaultNodeTimeout, ttl/4)
	}
	if cfg.ConnectTimeout == 0 {
		cfg.ConnectTimeout = DefaultConnectTimeout
	}
	if cfg.RenewEvery == 0 {
		cfg.RenewEvery = ttl / 3
	}
}

func (cfg *Config) checkDurations(fault func(string, ...any)) {
	possible := cfg.TTL >= time.Millisecond
	if !possible {
		fault("TTL %v: at least 1ms", cfg.TTL)
	}
	switch {
	case cfg.MaxTTL > MaxTTL:
		fault("MaxTTL %v: at most %v; renewal keeps a lock for longer", cfg.MaxTTL, MaxTTL)
	case possible && cfg.TTL > cfg.MaxTTL:
		fault("TTL %v: above MaxTTL %v", cfg.TTL, cfg.MaxTTL)
	}
	switch {
	case cfg.NodeTimeout <= 0:
		fault("NodeTimeout %v: must be positive", cfg.NodeTimeout)
	case possible && cfg.NodeTimeout > cfg.TTL/4:
		fault("NodeTimeout %v: above TTL/4, %v (TTL %v)", cfg.NodeTimeout, cfg.TTL/4, cfg.TTL)
	}
	if cfg.ConnectTimeout < 0 {
		fault("ConnectTimeout %v: must be positive", cfg.ConnectTimeout)
	}
	switch {
	case cfg.RenewEvery <= 0:
		fault("RenewEvery %v: must be positive", cfg.RenewEvery)
	case possible && cfg.RenewEvery > cfg.TTL/3:
		fault("RenewEvery %v: above TTL/3, %v (TTL %v)", cfg.RenewEvery, cfg.TTL/3, cfg.TTL)
	}
}

// warnings returns what is allowed, but is perhaps a mistake.
func (cfg *Config) warnings() (warnings []string) {
	n := len(cfg.Addrs) + len(cfg.Clients)
	switch {
	case n == 1:
		warnings = append(warnings, "a single node has no redundancy: no lock is granted while it is down, and no other node has its data if it restarts; use 3 or 5 nodes")
	case n%2 == 0:
		warnings = append(warnings, fmt.Sprintf("an even number of nodes, %d, tolerates no more failures than %d; use an odd number", n, n-1))
	}
	if cfg.DisableRestartGuard {
		warnings = append(warnings, "DisableRestartGuard: a node that restarts without its data votes immediately; two clients may then hold one lock, and fencing tokens may decrease")
	}
	return warnings
}

func defaultIdentity() string {
	host, err := os.Hostname()
	if err != nil || checkIdentity(host) != "" || len(host) > MaxIdentityLen-16 {
		host = "unknown"
	}
	return fmt.Sprintf("%s:%d", host, os.Getpid())
}

// checkIdentity says what is wrong with an identity. It must be printable, because it is shown in
// logs and on terminals of others.
func checkIdentity(identity string) string {
	switch {
	case len(identity) > MaxIdentityLen:
		return fmt.Sprintf("%d bytes, at most %d", len(identity), MaxIdentityLen)
	case !utf8.ValidString(identity):
		return "not valid UTF-8"
	case strings.ContainsFunc(identity, func(r rune) bool { return !unicode.IsPrint(r) }):
		return "has characters that cannot be printed"
	}
	return ""
}

// ownKeys is the beginning of all keys that are not locks of the user.
const ownKeys = "ql:"

// checkName refuses names that cannot be. Any bytes will do otherwise: a name is used as it is, so
// that different names are never the same lock.
func checkName(name string) error {
	switch {
	case name == "":
		return invalid("name is empty")
	case len(name) > MaxNameLen:
		return invalid("name of %d bytes, at most %d", len(name), MaxNameLen)
	case strings.HasPrefix(name, ownKeys):
		return invalid("name %q begins with %q, which is reserved", name, ownKeys)
	}
	return nil
}

// noEnd stands for "never": far enough to be out of the way, near enough not to overflow.
const noEnd = time.Duration(math.MaxInt64 / 4)
