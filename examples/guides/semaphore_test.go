package guides

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
)

func exportInASlot(ctx context.Context, client *redlock.Client, work taskFunc) (err error) {
	export := taking[*redlock.Lock](work)
	err = client.DoAny(ctx, redlock.Slots("export", 5), export) // five at a time
	return err
}

func readerAndWriter(
	ctx context.Context, client *redlock.Client, work taskFunc,
) (func() error, func() error) {
	read, write := taking[*redlock.Lock](work), taking[[]*redlock.Lock](work)
	slots := redlock.Slots("catalog", 8)
	reader := func() error { return client.DoAny(ctx, slots, read) }
	writer := func() error { return client.DoAll(ctx, slots, write) }
	return reader, writer
}

// takeASecond is a placeholder for work under a lock.
func takeASecond(context.Context) error {
	time.Sleep(time.Second)
	return nil
}

// wantSeconds makes the calls concurrently, and checks how long they take together.
func wantSeconds(t *testing.T, want time.Duration, calls ...func() error) {
	t.Helper()
	began := time.Now()
	var all sync.WaitGroup
	for _, call := range calls {
		all.Go(func() {
			if err := call(); err != nil {
				t.Error(err)
			}
		})
		time.Sleep(10 * time.Millisecond)
	}
	all.Wait()
	if got := time.Since(began) / time.Second; got != want {
		t.Errorf("%d calls took %d s, want %d s", len(calls), got, want)
	}
}

func TestTheSixthExportWaits(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, client := t.Context(), newClient(t, redlocktest.Start(t, 3))
		call := func() error { return exportInASlot(ctx, client, takeASecond) }
		wantSeconds(t, 1, call, call, call, call, call)
		wantSeconds(t, 2, call, call, call, call, call, call)
	})
}

func TestReadersShareAndWritersExclude(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, client := t.Context(), newClient(t, redlocktest.Start(t, 3))
		reader, writer := readerAndWriter(ctx, client, takeASecond)
		wantSeconds(t, 3, reader, reader, reader, writer, writer)
	})
}
