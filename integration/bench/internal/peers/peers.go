// Package peers puts the compared lock libraries behind one interface. It is the only place that
// says how each library is configured.
package peers

import (
	"context"
	"fmt"
	"time"

	"github.com/quorumlock/quorumlock/integration/internal/sleep"
)

// A Library is one lock library in one configuration.
type Library struct {
	Name string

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

// All returns the libraries that work on any number of nodes. The first is quorumlock.
func All() []Library {
	set := []string{"set"}
	return []Library{
		{Name: "quorumlock", Open: OpenQuorumlock(nil)},
		{Name: "redsync", PlainCommands: set, Open: openRedsync(false)},
		{Name: "redsync fail-fast", PlainCommands: set, Open: openRedsync(true)},
	}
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
