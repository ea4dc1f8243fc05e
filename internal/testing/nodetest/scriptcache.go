package nodetest

import (
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// scriptCacheCases run one at a time, before all other cases. They flush the script cache
// repeatedly, which could make the batches of other cases fail.
var scriptCacheCases = []testCase{
	{"a flushed script is reloaded transparently", testFlushedScripts},
	{"the script cache can be flushed at any time", testConstantFlushing},
}

// testFlushedScripts checks that each script runs even if the node has not cached it: alone, twice
// in one batch, and together with other scripts.
func testFlushedScripts(f *fixture) {
	if f.FlushScripts == nil {
		return
	}
	req := f.request("ql1:me/1")
	for _, step := range []struct {
		letters  string
		commands []*script.Command
	}{
		{"+", []*script.Command{req.Command()}},
		{"==", []*script.Command{req.Command(), req.Command()}},
		{"++=", []*script.Command{Extend(f.keys, req.Token, time.Minute, week),
			Raise(f.keys, req.Token, req.Proposed, week), req.Command()}},
		{"+0", []*script.Command{Release(f.keys, req.Token, 0), Release(f.keys, req.Token, 0)}},
	} {
		f.FlushScripts()
		batch := &redisnode.Batch{WantReplication: true}
		for _, c := range step.commands {
			batch.Calls = append(batch.Calls, redisnode.Call{Command: c})
		}
		f.execBatch(batch)
		f.wantLetters(batch, step.letters)
		f.wantReplication(batch)
	}
	f.wantHolder("")
}

// testConstantFlushing flushes the script cache continuously, even while commands run. A command
// that is sent alone must always succeed. In a batch, a call may fail if the cache is flushed twice
// in a row.
func testConstantFlushing(f *fixture) {
	if f.FlushScripts == nil {
		return
	}
	stop := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			select {
			case <-stop:
				return
			case <-time.After(time.Millisecond):
				f.FlushScripts()
			}
		}
	})
	defer wg.Wait()
	defer close(stop)
	for i := range 100 {
		f := f.named(digits(uint64(i)))
		req := f.request("ql1:me/1")
		f.acquire(req, script.Done)
		f.extend(req.Token, time.Minute, week, script.Done)
		f.release(req.Token, script.Done)
	}
}
