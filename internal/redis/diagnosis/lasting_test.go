package diagnosis_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/nodes/guard/dataset"
	"github.com/quorumlock/quorumlock/internal/redis/diagnosis"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

func TestOnlyARefusalOfTheSettingsLasts(t *testing.T) {
	t.Parallel()
	var (
		down      error = &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
		untrusted error = &tls.CertificateVerificationError{Err: errors.New("unknown authority")}
	)
	sentinels := func(errs ...error) error { // as go-redis and a node report them
		return redisnode.AsTimeout(fmt.Errorf("redis: all sentinels specified in configuration are"+
			" unreachable: %w", errors.Join(errs...)))
	}
	for want, errs := range map[bool][]error{
		true: {
			reply("WRONGPASS"), reply("NOPERM"), reply("ERR DB index is out of range"), untrusted,
			&fault.UnsafeError{}, fault.ErrWrongServer, fault.WrongScheme,
			sentinels(untrusted), sentinels(redis.Nil), sentinels(down, redis.Nil, redis.Nil),
			sentinels(context.DeadlineExceeded, untrusted, untrusted),
		},
		false: {
			down, io.EOF, &net.DNSError{}, &dataset.WaitError{}, fault.ErrTimeout,
			fault.SilentHandshake, fault.ErrReplica, fault.OtherList,
			reply("OOM"), reply("LOADING"), reply("MOVED 1 a:1"), reply("ERR max number of clients"),
			sentinels(down), sentinels(untrusted, down), sentinels(redis.Nil, down, down),
		},
	} {
		for _, err := range errs {
			if got := diagnosis.Lasts(fmt.Errorf("admission: %w", err)); got != want {
				t.Errorf("%v: got %v, want %v", err, got, want)
			}
		}
	}
}
