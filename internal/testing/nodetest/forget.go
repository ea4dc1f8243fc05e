package nodetest

import (
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum"
)

// forgetClaims are checked before all others, one after another. They empty the script cache again
// and again, which could make the batches of other tests fail.
var forgetClaims = []claim{
	{"a forgotten script goes unnoticed", forgetsScripts},
	{"scripts are forgotten at any time", forgetsAlways},
}

// forgetsScripts checks that each script is answered although the node does not have it: alone,
// twice in one batch, and together with others.
func forgetsScripts(a *asker) {
	if a.ForgetScripts == nil {
		return
	}
	w := a.wish("ql1:me/1")
	for _, step := range []struct {
		letters  string
		commands []*quorum.Command
	}{
		{"+", []*quorum.Command{w.Command()}},
		{"==", []*quorum.Command{w.Command(), w.Command()}},
		{"++=", []*quorum.Command{Extend(a.keys, w.Token, time.Minute, week),
			Raise(a.keys, w.Token, w.Proposed, week), w.Command()}},
		{"+0", []*quorum.Command{Release(a.keys, w.Token, 0), Release(a.keys, w.Token, 0)}},
	} {
		a.ForgetScripts()
		batch := &quorum.Batch{WantReplication: true}
		for _, c := range step.commands {
			batch.Calls = append(batch.Calls, quorum.Call{Command: c})
		}
		a.execBatch(batch)
		a.wantLetters(batch, step.letters)
		a.wantReplication(batch)
	}
	a.wantHolder("")
}

// forgetsAlways empties the script cache all the time, also while messages are answered. A message
// that is sent alone must always be answered. In a batch, a call may fail if the cache is emptied
// twice in a row.
func forgetsAlways(a *asker) {
	if a.ForgetScripts == nil {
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
				a.ForgetScripts()
			}
		}
	})
	defer wg.Wait()
	defer close(stop)
	for i := range 100 {
		a := a.named(digits(uint64(i)))
		w := a.wish("ql1:me/1")
		a.acquire(w, script.Done)
		a.extend(w.Token, time.Minute, week, script.Done)
		a.release(w.Token, script.Done)
	}
}
