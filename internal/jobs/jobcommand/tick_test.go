package jobcommand

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/command"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// Claims for the same scheduled time share a call, whatever was built between them. So do commits.
func TestWhichTicksShareACall(t *testing.T) {
	t.Parallel()
	b := NewBuilder(command.NewBuilder("", time.Minute))
	claim := func(tick int64, retention time.Duration, leave bool) *script.Command {
		var buf command.AcquireBuffer
		b.AsClaim(&buf, time.Second, tick, retention, leave)
		return &buf.Command
	}
	firstClaim := claim(1000, time.Hour, false)
	for name, other := range map[string]*script.Command{
		"scheduled time": claim(2000, time.Hour, false),
		"mode":           claim(1000, time.Hour, true),
		"retention":      claim(1000, 2*time.Hour, false),
	} {
		if other.SharesWith(firstClaim) {
			t.Errorf("claims with a different %s share a call", name)
		}
	}
	if !claim(1000, time.Hour, false).SharesWith(firstClaim) {
		t.Error("two claims for one scheduled time do not share a call")
	}

	commit := func(name string, tick int64, state string) *script.Command {
		return b.Commit(name, "", 0, CommitParams{Tick: tick, State: state})
	}
	first := commit("a", 1000, "run")
	if commit("a", 1000, "skip").SharesWith(first) || commit("a", 2000, "run").SharesWith(first) {
		t.Error("commits with a different state or scheduled time share a call")
	}
	if !commit("b", 1000, "run").SharesWith(first) {
		t.Error("two commits for one scheduled time do not share a call")
	}
}
