package command

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// leaderTickTTL is how long a node keeps the time of a leader's last tick.
const leaderTickTTL = 7 * 24 * time.Hour

// maxLeaderLead is how far a leader's clock may be ahead of a node's without a repeated tick. It is
// also the longest time for which a clock that jumps ahead can stop the next leader.
const maxLeaderLead = time.Minute

// ConfirmLease returns the command that checks whether a leader's lease is still held, and stores
// now, in ms, as the time of the leader's last tick. For guard, see confirm.lua.
func (b *Builder) ConfirmLease(
	name, token string, now int64, guard time.Duration,
) *script.Command {
	key := b.Keys.Lock(name)
	return New(script.ConfirmLease, key, key, b.Keys.Counter(name), token, now,
		CeilMillis(guard), b.leaderTickTTL, maxLeaderLead.Milliseconds())
}
