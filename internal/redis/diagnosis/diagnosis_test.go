package diagnosis_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/nodes/guard/dataset"
	"github.com/quorumlock/quorumlock/internal/redis/diagnosis"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

func TestTheTypeOrTheCodeOfAnErrorDecides(t *testing.T) {
	t.Parallel()
	for err, want := range map[error]fault.Cause{
		reply("WRONGPASS invalid username-password pair"):  fault.WrongPassword,
		reply("ERR DB index is out of range"):              fault.NoDatabase,
		reply("ERR ACL failure in script: no 'hset'"):      fault.NoPermission,
		reply("BUSYKEY is not BUSY"):                       fault.Unknown,
		errors.New("OOM, but not from Redis"):              fault.Unknown,
		fault.ErrReplica:                                   fault.ReadOnly,
		fault.ErrTimeout:                                   fault.Unreachable,
		io.EOF:                                             fault.HangsUp,
		fault.ProtectedMode:                                fault.ProtectedMode,
		reply("DENIED Redis is running in protected mode"): fault.ProtectedMode,
		tls.RecordHeaderError{}:                            fault.WrongScheme,
		&net.OpError{Err: syscall.ECONNREFUSED}:            fault.Unreachable,
		&net.OpError{Err: &net.DNSError{}}:                 fault.UnknownHost,
		&tls.CertificateVerificationError{Err: io.EOF}:     fault.BadCertificate,
		&dataset.WaitError{}:                               fault.Waiting,
		redis.ErrClosed:                                    fault.Closed,
	} {
		if got := diagnosis.Of(diagnosis.Explain(fmt.Errorf("admission: %w", err))).Cause; got != want {
			t.Errorf("%v: got %q, want %q", err, got, want)
		}
	}
}

func TestALackOfFilesIsNotBlamedOnRedis(t *testing.T) {
	t.Parallel()
	for _, errno := range []syscall.Errno{syscall.EMFILE, syscall.ENFILE} {
		dial := &net.OpError{Op: "dial", Err: os.NewSyscallError("socket", errno)}
		for _, err := range []error{
			dial,
			&net.OpError{Op: "dial", Err: &net.DNSError{Err: dial.Error()}},
			fmt.Errorf("redis: all sentinels are unreachable: %w", dial),
			redisnode.AsTimeout(errors.Join(context.DeadlineExceeded, dial)),
		} {
			if got := diagnosis.Of(err).Remedy; !strings.Contains(got, "ulimit -n") {
				t.Errorf("%v: got the remedy %q, want the limit of the process", err, got)
			}
		}
	}
}

func TestOnlyAKnownReplyGetsARemedy(t *testing.T) {
	t.Parallel()
	for err, want := range map[reply]string{
		"QUOTA exceeded": "QUOTA exceeded",
		"OOM full":       "out of memory: OOM full; remedy: " + fault.OutOfMemory.Remedy(),
	} {
		if got := diagnosis.Explain(err); got.Error() != want || !errors.Is(got, err) {
			t.Errorf("got %q, want %q around the reply", got, want)
		}
	}
}

func TestWaitingIsTheRemedyOnlyIfItBringsAQuorum(t *testing.T) {
	t.Parallel()
	var all diagnosis.Findings
	for i, err := range []error{reply("OOM"), &dataset.WaitError{}, fault.ErrTimeout,
		reply("OOM"), nil, fault.ErrJoining} {
		all.Add(fmt.Sprint(i), err)
	}
	for missing, want := range map[int]string{
		1: "[1: not ready yet]",
		2: "[0, 3: out of memory 2: cannot be reached]",
	} {
		if got := fmt.Sprint(all.Blocking(missing)); got != want {
			t.Errorf("%d votes missing: got %s, want %s", missing, got, want)
		}
	}
}
