package servertest

import (
	"regexp"
	"strconv"
	"testing"

	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
)

func TestRealNodeWithNoevictionPaysNothingForSpares(t *testing.T) {
	t.Parallel()
	const locks = 200
	line := regexp.MustCompile(`cmdstat_(\w+):calls=(\d+)`)
	for policy, want := range map[string]int{"noeviction": 9, "volatile-lru": 12} {
		f := onRealNodes(t, 1, redisproc.WithConfig("maxmemory-policy "+policy))
		c := f.admitted(redlock.Config{})
		f.mustUnlock(f.mustLock(c, "k"))
		realclient.Do(t, f.servers[0], "CONFIG", "RESETSTAT")
		for range locks {
			f.mustUnlock(f.mustLock(c, "k"))
		}
		stats, commands := realclient.Do(t, f.servers[0], "INFO", "commandstats"), 0
		for _, m := range line.FindAllStringSubmatch(stats, -1) {
			if calls, _ := strconv.Atoi(m[2]); m[1] != "evalsha" && m[1] != "info" {
				commands += calls
			}
		}
		if got := commands / locks; got != want {
			t.Errorf("%s: got %d commands for a lock, want %d:\n%s", policy, got, want, stats)
		}
	}
}
