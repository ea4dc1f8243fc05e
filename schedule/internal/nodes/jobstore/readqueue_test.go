package jobstore_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/internal/nodes/member"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/long"
)

// hasReads reports whether the batch reads a history.
func hasReads(b *redisnode.Batch) bool {
	return slices.ContainsFunc(b.Calls, func(c redisnode.Call) bool {
		return c.Command.Script == jobscript.Ticks
	})
}

// readHistories starts count reads of full histories, which must all succeed.
func (f *fixture) readHistories(count int) *sync.WaitGroup {
	var readers sync.WaitGroup
	var once sync.Once
	for i := range count {
		readers.Go(func() {
			_, errs, err := f.store.ReadTicks(f.t.Context(), fmt.Sprint("job ", i), ledger.MaxTicks)
			if errs != nil || err != nil {
				once.Do(func() { f.t.Errorf("read %d: %v, %v", i, errs, err) })
			}
		})
	}
	synctest.Wait()
	return &readers
}

// The reads keep the node busy for 15 NodeTimeouts, and 19 of them would take longer than one.
func TestBulkReadsHoldUpNeitherLocksNorTheScheduler(t *testing.T) {
	withEngine(t, 1, func(f *fixture) {
		f.nodes[0].Faults().ProcessingTime(timeout / 16)
		readers := f.readHistories(240)
		for i := range 5 {
			f.mustAcquire(fmt.Sprint("lock ", i))
		}
		if r, _ := f.store.ReadJob(f.t.Context(), "job 239"); !r.Answered() || f.count(0, "ticks") > 120 {
			t.Errorf("the scheduler's read came after %d others", f.count(0, "ticks"))
		}
		readers.Wait()
		if reports := f.reported(); reports != nil {
			t.Errorf("got %q, want no failure", reports)
		}
	})
}

func TestAClaimDoesNotWaitForAReadOfItsJob(t *testing.T) {
	withEngine(t, 1, func(f *fixture) {
		node := f.useSpyNodes()[0]
		node.exec = func(ctx context.Context, b *redisnode.Batch) error {
			if hasReads(b) {
				time.Sleep(timeout / 2)
			}
			return node.Node.Exec(ctx, b)
		}
		go f.store.ReadJob(f.t.Context(), "job")
		synctest.Wait()
		began := time.Now()
		if f.mustAcquire("ql:job:job"); time.Since(began) != 0 {
			t.Errorf("the claim waited for %v", time.Since(began))
		}
	})
}

func TestTheLargestRepliesToABatchOfReadsFitIntoAPipeline(t *testing.T) {
	long.Test(t)
	withEngine(t, 1, func(f *fixture) {
		node, before := f.useDistantNode(time.Millisecond)
		f.readHistories(500).Wait()
		largest := slices.Max(node.batches()[before:])
		if largest < 16 || largest*script.MaxReadReply > redisnode.MaxPipelineReply {
			t.Errorf("the largest batch has %d reads, want 16 or more that fit", largest)
		}
	})
}

func TestAFailedReadDoesNotCountAgainstTheNode(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func(context.Context) error{
		"error":   func(context.Context) error { return errors.New("reply too large") },
		"timeout": func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() },
		"a client that ignores deadlines": func(context.Context) error {
			time.Sleep(3 * timeout)
			return errors.New("i/o timeout")
		},
	} {
		t.Run(name, func(t *testing.T) {
			withEngine(t, 1, func(f *fixture) {
				node := f.useSpyNodes()[0]
				var first sync.Once
				var broken *redisnode.Batch
				node.exec = func(ctx context.Context, b *redisnode.Batch) error {
					if hasReads(b) {
						if first.Do(func() { broken = b }); b == broken {
							return fail(ctx)
						}
					}
					return node.Node.Exec(ctx, b)
				}
				began := time.Now()
				_, errs, _ := f.store.ReadTicks(f.t.Context(), "job", 1)
				if took := time.Since(began); len(errs) != 1 || took > timeout {
					t.Errorf("got %v after %v, want an error within NodeTimeout", errs, took)
				}
				f.mustAcquire("lock")
				f.readHistories(1).Wait()
				time.Sleep(3 * timeout)
				if reports := f.reported(); reports != nil {
					t.Errorf("got %q, want no failure", reports)
				}
			})
		})
	}
}

func TestAClientThatOnlyReadsStopsWaitingForADeadNode(t *testing.T) {
	withEngine(t, 3, func(f *fixture) {
		f.nodes[0].Faults().Partition(true)
		began := time.Now()
		for range 20 {
			if r, err := f.store.ReadJob(f.t.Context(), "job"); !r.Answered() {
				t.Fatal(err)
			}
		}
		if took := time.Since(began); took > 3*timeout {
			t.Errorf("20 reads took %v, want only the first ones to wait", took)
		}
	})
}

func TestQueuedReadsOfASilentNodeFailWithinNodeTimeout(t *testing.T) {
	withEngine(t, 1, func(f *fixture) {
		f.nodes[0].Faults().Partition(true)
		began := time.Now()
		var readers sync.WaitGroup
		for range 200 {
			readers.Go(func() {
				_, errs, _ := f.store.ReadTicks(f.t.Context(), "job", ledger.MaxTicks)
				took := time.Since(began)
				if len(errs) != 1 || !member.IsTimeout(errs[0].Err) || took > timeout {
					t.Errorf("got %v after %v, want a timeout", errs, took)
				}
			})
		}
		readers.Wait()
	})
}

func TestReadsDoNotWaitForTheBacklogOfASlowMinority(t *testing.T) {
	withEngine(t, 3, func(f *fixture) {
		f.nodes[0].Faults().DelayReplies(fakenode.Fixed(timeout / 2))
		began := time.Now()
		var readers sync.WaitGroup
		for range 500 {
			readers.Go(func() { f.store.ReadTicks(f.t.Context(), "job", ledger.MaxTicks) })
		}
		if readers.Wait(); time.Since(began) > timeout {
			t.Errorf("the reads took %v, want one NodeTimeout after the majority", time.Since(began))
		}
	})
}

// Over this link four histories take longer than NodeTimeout, and one does not.
func TestBatchesOfReadsShrinkAfterATimeout(t *testing.T) {
	withEngine(t, 1, func(f *fixture) {
		node := f.useSpyNodes()[0]
		node.exec = func(ctx context.Context, b *redisnode.Batch) error {
			if hasReads(b) {
				time.Sleep(min(time.Duration(len(b.Calls))*timeout*2/5, timeout+time.Millisecond))
			}
			return node.Node.Exec(ctx, b)
		}
		var readers sync.WaitGroup
		for range 8 {
			readers.Go(func() { f.store.ReadTicks(f.t.Context(), "job", ledger.MaxTicks) })
		}
		readers.Wait()
		time.Sleep(time.Second)
		f.readHistories(8).Wait()
	})
}
