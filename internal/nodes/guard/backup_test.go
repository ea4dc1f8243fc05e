package guard

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
)

func TestBackupsAreToldFromRedisReplicasThatStay(t *testing.T) {
	t.Parallel()
	const (
		none    = "role:master\r\nmaster_replid:abc\r\n"
		backup  = none + "slave0:state=online,offset=0,lag=0\r\n"
		replica = none + "slave0:state=online,offset=14,lag=0\r\n"
		silent  = none + "slave0:state=online,offset=14,lag=9\r\n"
	)
	var w backupWatch
	for _, step := range []struct {
		minute       time.Duration
		info         string
		listed, want int
	}{
		{20, backup, 1, 0}, {29, backup, 1, 0}, {30, none, 0, 0}, {31, backup, 1, 0},
		{41, backup, 1, 1}, {42, none, 0, 0}, {43, replica, 1, 1}, {44, silent, 1, 1}, {45, "", 1, 1},
	} {
		w.observe(step.listed, step.info, step.minute*time.Minute)
		got := w.withoutBackups(redisinfo.ServerInfo{Replicas: step.listed}).Replicas
		if got != step.want {
			t.Errorf("minute %d: got %d Redis replicas, want %d", step.minute, got, step.want)
		}
	}
}
