// Package peers puts the compared lock libraries behind one interface. It is the only place that
// says how each library is configured.
package peers

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/integration/internal/sleep"
)

// A Library is one lock library in one configuration.
type Library struct {
	Name        string
	OneNode     bool // uses only the first node, so it has no quorum and less work
	NeverWaits  bool // gives up if the lock is held, so it cannot take part in hand-offs
	HandoffOnly bool // is measured only in hand-offs
	Redsync     bool // a variant of redsync; targets refer to the faster variant

	// PlainCommands are the data commands that the library sends directly, outside scripts. The
	// command counts need them, because Redis does not say whether a client or a script called.
	PlainCommands []string

	Open OpenFunc
}

// An OpenFunc creates a client with its own connections, as one process of a service would.
type OpenFunc func(ctx context.Context, addrs []string, dial Dialer) (Client, error)

// A Client takes locks. It is safe for concurrent use.
type Client interface {
	Lock(ctx context.Context, name string) (Lock, error)    // waits until ctx ends
	TryLock(ctx context.Context, name string) (Lock, error) // makes one attempt
	Close() error
}

// A Lock is a held lock. Unlock must be called once.
type Lock interface {
	Unlock(ctx context.Context) error
}

// Names of the libraries that reports and targets refer to.
const (
	QuorumlockName        = "quorumlock"
	QuorumlockOneNodeName = "quorumlock (one node)"
	RueidislockName       = "rueidislock (one node)"
	GocronName            = "gocron-redis-lock (one node)"
	RelayName             = "relay (baseline, not a lock)"
)

// All returns every library. The first is quorumlock, and the last is the relay baseline.
func All() []Library {
	set := []string{"set"}
	return []Library{
		{Name: QuorumlockName, Open: OpenQuorumlock(nil)},
		{Name: "redsync", Redsync: true, PlainCommands: set, Open: openRedsync(false)},
		{Name: "redsync fail-fast", Redsync: true, PlainCommands: set, Open: openRedsync(true)},
		{Name: QuorumlockOneNodeName, OneNode: true, HandoffOnly: true, Open: OpenQuorumlock(nil)},
		{Name: RueidislockName, OneNode: true, Open: openRueidislock},
		{Name: "redislock (one node)", OneNode: true, Open: openRedislock},
		{Name: GocronName, OneNode: true, NeverWaits: true, PlainCommands: set, Open: openGocron},
		{Name: RelayName, HandoffOnly: true, PlainCommands: set, Open: openRelay},
	}
}

// Named returns the library with the given name.
func Named(name string) (*Library, error) {
	for _, lib := range All() {
		if lib.Name == name {
			return &lib, nil
		}
	}
	return nil, fmt.Errorf("no such library: %q", name)
}

// ForHandoff returns the libraries that can wait for a lock. With added delay the relay is left
// out, because it is no longer a lower bound: a client that polls just as the lock is released
// needs one round trip, and a client that is notified first needs two.
func ForHandoff(delay time.Duration) []Library {
	return slices.DeleteFunc(All(), func(lib Library) bool {
		return lib.NeverWaits || lib.Name == RelayName && delay > 0
	})
}

// ForWaiting returns the libraries for which the cost of waiting is measured.
func ForWaiting() []Library {
	return slices.DeleteFunc(All(), func(lib Library) bool {
		return lib.NeverWaits || lib.HandoffOnly
	})
}

// WithQuorum returns the libraries that need a majority of the nodes.
func WithQuorum() []Library {
	return slices.DeleteFunc(All(), func(lib Library) bool {
		return lib.OneNode || lib.HandoffOnly
	})
}

// Addrs returns the addresses that the library uses, out of all.
func (lib *Library) Addrs(all []string) []string {
	if lib.OneNode {
		return all[:1]
	}
	return all
}

// Key returns a lock name that no other library uses. Libraries must not share names, because
// redsync with fail-fast can leave keys on some nodes until they expire.
func (lib *Library) Key(parts ...any) string {
	name := lib.Name
	for _, part := range parts {
		name += fmt.Sprintf("/%v", part)
	}
	return name
}

// LockUnlock takes an uncontended lock and releases it.
func LockUnlock(ctx context.Context, c Client, name string) error {
	lock, err := c.TryLock(ctx, name)
	if err != nil {
		return err
	}
	return lock.Unlock(ctx)
}

// WarmUp takes and releases the first lock of a new client, which opens its connections and loads
// its scripts. It retries, because on a busy machine connecting can outlast the first attempt.
func WarmUp(ctx context.Context, c Client, name string) error {
	err := LockUnlock(ctx, c, name)
	for retries := 50; err != nil && retries > 0 && ctx.Err() == nil; retries-- {
		sleep.For(ctx, 100*time.Millisecond)
		err = LockUnlock(ctx, c, name)
	}
	return err
}

// Release unlocks even if ctx has ended, and gives up after five seconds.
func Release(ctx context.Context, lock Lock) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	return lock.Unlock(ctx)
}

// errNoDialer is returned by libraries that are measured only without added delay.
var errNoDialer = errors.New("this library takes no dialer: measure it without added delay")
