package command

import (
	"hash/maphash"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// A Builder makes the commands of one client. Its methods may be called concurrently.
type Builder struct {
	Keys Keys

	seed    maphash.Seed               // see WaiterChannel
	largest atomic.Pointer[maxTTLArgs] // for the largest MaxTTL seen on any node

	// Arguments that are the same in all commands of the client.
	nodeKey       any
	allowance     any // how far a proposed fencing token may be ahead of a node's clock, us
	floorAge      any // us
	leaderTickTTL any // ms
	maxTTL        any // ms

	acquires CommonCache[AcquireParams]
}

// NewBuilder returns a Builder for a client with the given key prefix and MaxTTL.
func NewBuilder(prefix string, maxTTL time.Duration) *Builder {
	b := &Builder{
		Keys:          Keys(prefix),
		seed:          maphash.MakeSeed(),
		nodeKey:       Keys(prefix).Node(),
		allowance:     (maxTTL / 2).Microseconds(),
		floorAge:      floorAge.Microseconds(),
		leaderTickTTL: CeilMillis(leaderTickTTL),
		maxTTL:        CeilMillis(maxTTL),
	}
	b.largest.Store(newMaxTTLArgs(maxTTL))
	return b
}

// maxMaxTTL is the largest MaxTTL that a node can report for other clients. Without a bound, one
// invalid reply could stop all other nodes from voting forever.
const maxMaxTTL = 7 * 24 * time.Hour

// maxTTLArgs holds a MaxTTL and the arguments that derive from it.
type maxTTLArgs struct {
	maxTTL     time.Duration
	millis     any
	counterTTL any // of a fencing counter's key, ms
}

func newMaxTTLArgs(d time.Duration) *maxTTLArgs {
	return &maxTTLArgs{d, CeilMillis(d), CeilMillis(counterLifetime(d) + CounterRenewalStep)}
}

// LargestMaxTTL returns the largest MaxTTL of this client and of all clients that a node has
// reported. Every acquire passes it on to the node.
func (b *Builder) LargestMaxTTL() time.Duration { return b.largest.Load().maxTTL }

// IgnoreOwnMaxTTL leaves this client out of LargestMaxTTL, because it acquires no locks. Call it
// before any other method.
func (b *Builder) IgnoreOwnMaxTTL() { b.largest.Store(newMaxTTLArgs(0)) }

// ObserveMaxTTL records the largest MaxTTL that a node has seen among its clients.
func (b *Builder) ObserveMaxTTL(d time.Duration) {
	d = min(d, maxMaxTTL)
	for {
		old := b.largest.Load()
		if d <= old.maxTTL || b.largest.CompareAndSwap(old, newMaxTTLArgs(d)) {
			return
		}
	}
}

// channelLength is how many characters at the end of a channel's name differ between clients.
const channelLength = 10

// WaiterChannel returns the channel on which this client waits for the named lock. The channel
// never changes, so a client that gives up and returns has only one place in the wait queue. The
// reserved prefix keeps the channel distinct from the queues of all locks.
func (b *Builder) WaiterChannel(name string) string {
	sum := maphash.String(b.seed, name) | 1<<63 // 13 digits in base 36
	return b.Keys.Queue(keyspace.Reserved) + strconv.FormatUint(sum, 36)[13-channelLength:]
}

// A CommonCache keeps the most recent Common, because the next command usually needs the same one.
type CommonCache[P comparable] struct {
	last atomic.Pointer[cachedCommon[P]]
}

type cachedCommon[P comparable] struct {
	params P
	script.Common
}

// Get returns the Common for params. It calls build if params differ from those of the last call.
func (c *CommonCache[P]) Get(params P, build func() script.Common) *script.Common {
	last := c.last.Load()
	if last == nil || last.params != params {
		last = &cachedCommon[P]{params, build()}
		c.last.Store(last)
	}
	return &last.Common
}

// New makes a command for a script that handles one lock per call. args are all of the
// script's keys, followed by all of its arguments.
func New(s *script.Script, key string, args ...any) *script.Command {
	return &script.Command{Script: s, Key: key, Own: args}
}

// CeilMillis returns d in milliseconds. It rounds up, because a key may expire later than its
// holder expects, but never earlier.
func CeilMillis(d time.Duration) int64 {
	return int64((d + time.Millisecond - 1) / time.Millisecond)
}
