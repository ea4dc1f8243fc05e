package fakenode

import (
	"context"

	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

const errNoScript = replyError("NOSCRIPT No matching script. Please use EVAL.")

// FlushScripts empties the script cache, as SCRIPT FLUSH does. The next batch with each script then
// needs a second round trip. Until the first flush the node has all scripts, even after a restart.
func (n *Node) FlushScripts() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.scripts = make(scriptCache)
}

// A scriptCache is a set of SHAs. A nil cache has all scripts.
type scriptCache map[string]bool

// load stores the script of a call that has its text, and reports whether the call can run.
func (s scriptCache) load(c call) bool {
	if s == nil {
		return true
	}
	sent, _, _ := c.sent()
	if c.hasText {
		s[sent.SHA] = true
	}
	return s[sent.SHA]
}

// resendWithText repeats the calls that got NOSCRIPT. If that round trip fails, the batch keeps the
// replies of the first, as it does on a real node.
func (l *Link) resendWithText(ctx context.Context, batch *redisnode.Batch) error {
	var missed []int
	for i := range batch.Calls {
		if batch.Calls[i].Err == errNoScript {
			missed = append(missed, i)
		}
	}
	if missed == nil {
		return nil
	}
	m := newMessage(l, batch)
	for k, i := range missed {
		m.calls[k] = m.calls[i]
		m.calls[k].hasText = true
	}
	m.calls = m.calls[:len(missed)]
	answer, err := l.roundTrip(ctx, m)
	if err != nil {
		return err
	}
	for k, r := range answer.replies {
		r.fill(&batch.Calls[missed[k]])
	}
	return answer.fillInfo(batch)
}
