package guard

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/redisnode"
)

// maxBackupTime is how long a connection that acknowledges nothing may pass for a backup.
const maxBackupTime = 10 * time.Minute

// A backupWatch keeps a backup, as with redis-cli --rdb, out of the warnings about Redis replicas.
// INFO lists both alike, but a backup never acknowledges data, and soon leaves. It affects no vote.
type backupWatch struct {
	connected   bool          // INFO lists Redis replicas, and none has acknowledged anything
	connectedAt time.Duration // since when, by the local monotonic clock
	readAt      time.Duration // of the last INFO, likewise
}

// observe records a reply to INFO that lists so many Redis replicas. info may be empty.
func (w *backupWatch) observe(listed int, info string, at time.Duration) {
	state := redisnode.ParseReplication(info)
	if !w.connected {
		w.connectedAt = at
	}
	w.connected = listed > 0 && info != "" && state.Replicas == 0 && !state.Silent
	w.readAt = at
}

// withoutBackups returns details with only the Redis replicas that stay.
func (w backupWatch) withoutBackups(details redisnode.ServerInfo) redisnode.ServerInfo {
	if w.connected && w.readAt-w.connectedAt < maxBackupTime {
		details.Replicas = 0
	}
	return details
}
