package claim

import (
	"context"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/redlock"
)

// LockFunc is the type of bridge.Access.Lock.
type LockFunc = func(
	ctx context.Context, name string, wait bool, opts ...redlock.LockOption,
) (*redlock.Lock, error)

// TryLock is redlock.Client.TryLock for a reserved name.
func TryLock(
	ctx context.Context, a bridge.Access, name string, opts ...redlock.LockOption,
) (*redlock.Lock, error) {
	return a.Lock.(LockFunc)(ctx, name, false, opts...)
}

// Lock is redlock.Client.Lock for a reserved name.
func Lock(
	ctx context.Context, a bridge.Access, name string, opts ...redlock.LockOption,
) (*redlock.Lock, error) {
	return a.Lock.(LockFunc)(ctx, name, true, opts...)
}
