package nodetest

import (
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

// minimalACL has the commands of the rule in docs/redis.md, without Pub/Sub and without those that
// only a server that may evict keys needs.
const minimalACL = `on >secret ~* resetchannels +evalsha +eval +ping +hello +client|setname
	+info +config|get +zadd +zrange +zrem
	+set +get +del +pttl +pexpire +hget +hset +hmget +hdel +hlen +hkeys +exists +time +select`

func TestControlWithMinimalACL(t *testing.T) {
	t.Parallel()
	redisproc.Require(t)
	server := redisproc.ForTest(t, 1,
		redisproc.WithACL("user locks "+strings.Join(strings.Fields(minimalACL), " ")))[0]
	subject, _ := overRedis(t, "redis://locks:secret@"+server.Addr())
	f := newFixture(t, subject)
	f.announce("gone", "job")
	pause, forget := pauseOf("job", 1), recordOf(jobscript.ControlForget, "gone", 8e15)
	f.put(pause, forget)
	f.controls(Control(f.keys, "poll"))
	f.wantControls(pause, forget)
	if got := f.listed(); len(got) != 1 {
		t.Errorf("got the jobs %q, want only job", got)
	}
	if _, got := f.claim(f.request("ql1:me/1"), 1000, script.Done); got.Pause != pause.Pause() {
		t.Errorf("claim: got %+v, want the pause", got)
	}
}

// Without PERSIST the control records keep a TTL, and without HSCAN a sweep is one call.
func TestSparesWithMinimalACL(t *testing.T) {
	t.Parallel()
	redisproc.Require(t)
	server := redisproc.ForTest(t, 1,
		redisproc.WithACL("user locks "+strings.Join(strings.Fields(minimalACL), " ")))[0]
	subject, _ := overRedis(t, "redis://locks:secret@"+server.Addr())
	admin, _ := overRedis(t, server.Addr())
	subject.Data = admin.Data
	f := newFixture(t, subject)
	f.Data.SetHash(f.keys.Node, map[string]string{"spare:crashed": "1000 " + rival}, 0)
	f.lockAndEvict()
	f.text(Command(script.Sweep, f.keys.Node))
	f.wantNoField("spare:crashed")
	f.acquire(f.request(rival), script.OtherOwner)
	f.put(pauseOf("job", 1))
	f.wantTTL(f.keys.Control, 30*24*time.Hour)
}
