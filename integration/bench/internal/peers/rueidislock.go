package peers

import (
	"context"

	"github.com/redis/rueidis"
	"github.com/redis/rueidis/rueidislock"
)

// rueidislockClient is rueidislock with default settings. It needs a majority of three keys, all
// on one node, so a crash of that node loses the locks. Client-side caching notifies its waiters.
type rueidislockClient struct {
	locker rueidislock.Locker
}

func openRueidislock(_ context.Context, addrs []string, dial Dialer) (Client, error) {
	if dial != nil {
		return nil, errNoDialer
	}
	locker, err := rueidislock.NewLocker(rueidislock.LockerOption{
		ClientOption: rueidis.ClientOption{InitAddress: addrs[:1], ForceSingleClient: true},
	})
	if err != nil {
		return nil, err
	}
	return &rueidislockClient{locker: locker}, nil
}

func (r *rueidislockClient) Lock(ctx context.Context, name string) (Lock, error) {
	_, cancel, err := r.locker.WithContext(ctx, name)
	if err != nil {
		return nil, err
	}
	return rueidislockLock(cancel), nil
}

func (r *rueidislockClient) TryLock(ctx context.Context, name string) (Lock, error) {
	_, cancel, err := r.locker.TryWithContext(ctx, name)
	if err != nil {
		return nil, err
	}
	return rueidislockLock(cancel), nil
}

func (r *rueidislockClient) Close() error {
	r.locker.Close()
	return nil
}

// rueidislockLock unlocks by canceling the lock's context. The call returns when the keys are
// deleted, and cannot report an error.
type rueidislockLock context.CancelFunc

func (h rueidislockLock) Unlock(context.Context) error {
	h()
	return nil
}
