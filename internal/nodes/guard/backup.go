package guard

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
)

// maxBackupTime is how long a connection that acknowledges nothing may pass for a backup.
const maxBackupTime = 10 * time.Minute

// A backupWatch recognizes a backup, such as redis-cli --rdb, so that the backup causes no warning
// about Redis replicas. INFO lists a backup as a Redis replica, but a backup never acknowledges
// data, and soon disconnects. No vote depends on a backupWatch.
type backupWatch struct {
	connected   bool          // INFO lists Redis replicas, and none has acknowledged anything
	connectedAt time.Duration // since when, by the local monotonic clock
	readAt      time.Duration // of the last INFO, likewise
}

// observe records a reply to INFO. The argument listed is the number of Redis replicas in the
// reply. The argument info is the text of the reply, and may be empty.
func (w *backupWatch) observe(listed int, info string, at time.Duration) {
	state := redisinfo.ParseReplication(info)
	if !w.connected {
		w.connectedAt = at
	}
	w.connected = listed > 0 && info != "" && state.Replicas == 0 && !state.Silent
	w.readAt = at
}

// withoutBackups returns details with no Redis replicas if the listed ones look like backups: none
// has acknowledged anything, and they have been listed for less than maxBackupTime.
//
// The test of the time is not enough without w.connected. While a real Redis replica acknowledges
// data, observe keeps setting connectedAt to readAt, so the time test always passes. That Redis
// replica would be hidden forever, and would cause no warning.
func (w backupWatch) withoutBackups(details redisinfo.ServerInfo) redisinfo.ServerInfo {
	if w.connected && w.readAt-w.connectedAt < maxBackupTime {
		details.Replicas = 0
	}
	return details
}
