package member

import (
	"errors"
	"io"
	"net"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/quorumlock/quorumlock/internal/nodes/guard"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

func TestARefusalOutlastsOnlyWhatSaysNothingNew(t *testing.T) {
	t.Parallel()
	alert := &net.OpError{Op: "remote error", Err: errors.New("tls: certificate required")}
	unsafe := &fault.UnsafeError{Cause: "it denies INFO"}
	for _, c := range []struct{ first, then, want error }{
		{alert, io.EOF, alert},
		{unsafe, guard.ErrNotContacted, unsafe},
		{alert, unsafe, unsafe},
		{unsafe, io.EOF, nil}, // a proxy whose server has stopped
		{alert, syscall.ECONNREFUSED, nil},
		{alert, fault.ErrTimeout, nil},
		{alert, nil, nil},
	} {
		var a access
		_ = a.observe(c.first)
		if got := a.observe(c.then); got != c.want {
			t.Errorf("%v, and then %v: got %v, want %v", c.first, c.then, got, c.want)
		}
	}
}

func TestATrialWriteBeforeTheHandshakeIsNoAcceptance(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := newConnectedGroup(fakenode.New("a:1")).members[0]
		if _ = m.recordTrial(nil); m.access.accepted.Load() {
			t.Error("the node counts as accepting, although it may still deny INFO")
		}
	})
}
