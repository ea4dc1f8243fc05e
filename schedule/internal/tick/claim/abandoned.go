package claim

import (
	"maps"
	"sync"
	"time"
)

// Abandoned holds the owner tokens of this replica's claims that did not start their tick, although
// their commit may have succeeded. This replica ignores tick records with those tokens.
//
// Suppose that all nodes store this replica's commit of 03:00, but their replies are lost. This
// replica must not start the run without those replies, so it claims the tick again. Every other
// replica sees the record, and gives up. If this replica also gave up on seeing the record, no
// replica would run the tick.
//
// All Claimers of a Replica share one Abandoned, so that the tokens outlive a job that
// is removed and added again. The zero value is empty.
type Abandoned struct {
	mu      sync.Mutex // guards the fields below
	expires map[string]time.Time
	swept   time.Time // when expired tokens were last dropped
}

// abandonedTTL is how long after Grace a token is kept. A scan reaches the tick well before that.
const abandonedTTL = 10 * time.Minute

// add stores the token of a claim for t, and drops expired tokens at most once a minute.
func (a *Abandoned) add(token string, t Tick) {
	now := time.Now()
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.expires == nil {
		a.expires = make(map[string]time.Time)
	}
	if now.Sub(a.swept) >= time.Minute {
		a.swept = now
		maps.DeleteFunc(a.expires, func(_ string, expiry time.Time) bool { return expiry.Before(now) })
	}
	a.expires[token] = now.Add(t.Grace + abandonedTTL)
}

func (a *Abandoned) has(token string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	_, ok := a.expires[token]
	return ok
}
