package goredis

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/redis/diagnosis"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// toPrimary replaces the network of a dial for a group's primary. go-redis gives one Dialer the
// dials of both the sentinels and the primary. But it passes the network on from the client's dial
// hooks, which see only the latter.
const toPrimary = "primary"

// A primaryWatch remembers which server the sentinels of a group have named, and the result of the
// last dial. go-redis retries a refused dial for longer than a request may take, so the request
// itself sees only a timeout. It is safe for concurrent use.
type primaryWatch struct {
	mu      sync.Mutex // guards the fields below
	addr    string     // "" until a sentinel has named a primary
	dialErr error      // of the last dial that has ended, if it was one of addr
	asking  bool       // the sentinels have not answered since the last dial began
}

// DialHook implements redis.Hook. next asks the sentinels, and then calls the group's Dialer.
func (w *primaryWatch) DialHook(next redis.DialHook) redis.DialHook {
	return func(ctx context.Context, _, addr string) (net.Conn, error) {
		w.update(func() { w.asking = true })
		conn, err := next(ctx, toPrimary, addr)
		if err != nil { // at the sentinels; boundedDialer returns no error
			w.update(func() { w.dialErr = nil })
		}
		return conn, err
	}
}

// ProcessHook implements redis.Hook.
func (*primaryWatch) ProcessHook(next redis.ProcessHook) redis.ProcessHook { return next }

// ProcessPipelineHook implements redis.Hook.
func (*primaryWatch) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

// watching returns a dialer that records the dials of the primary.
func (w *primaryWatch) watching(dial redis.DialHook) redis.DialHook {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		if network != toPrimary {
			return dial(ctx, network, addr)
		}
		w.update(func() { w.named(addr) })
		conn, err := dial(ctx, "tcp", addr)
		w.update(func() {
			if addr == w.addr { // a dial of the old primary can end after a failover
				w.dialErr = err
			}
		})
		return conn, err
	}
}

func (w *primaryWatch) update(change func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	change()
}

// named records the answer of the sentinels. Called with w.mu held.
func (w *primaryWatch) named(addr string) {
	if addr != w.addr {
		w.dialErr = nil
	}
	w.addr = addr
	w.asking = false
}

// wasNamed reports whether a sentinel has ever named a primary.
func (w *primaryWatch) wasNamed() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.addr != ""
}

// lastDialErr returns why the last dial of the primary failed, or nil.
func (w *primaryWatch) lastDialErr() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.dialErr
}

// explain adds the primary to the error of a server that is silent or gone. It returns nil for any
// other error, and if no sentinel has ever named a primary. If one has, the address is right, so
// the result has no advice about it.
func (w *primaryWatch) explain(err error) error {
	w.mu.Lock()
	addr := w.addr
	dialErr := w.dialErr
	asking := w.asking
	w.mu.Unlock()
	if addr == "" || diagnosis.IsSentinelFailure(err) || !isGone(err) {
		return nil
	}
	silent := isSilent(err) && !errors.As(err, new(*schemeError)) // which is the dial's own error
	err = fmt.Errorf("%w; the sentinels last named %s as the primary",
		redisnode.AsTimeout(withoutSchemeAdvice(err)), addr)
	if silent && dialErr != nil {
		err = fmt.Errorf("%w (%w)", err, redisnode.OpaqueError{Cause: withoutSchemeAdvice(dialErr)})
	}
	if silent && asking && dialErr == nil { // the sentinels may be the ones that are silent
		return advised(fault.SilentSentinels.Wrap(err))
	}
	return advised(fault.PrimaryDown.Wrap(err))
}

// isGone reports whether err is what a stopped, frozen or unreachable server causes.
func isGone(err error) bool {
	failed, ok := errors.AsType[*net.OpError](err)
	dialFailed := ok && failed.Op == "dial"
	silent := isSilent(err) || errors.Is(err, fault.SilentHandshake)
	return dialFailed || silent || diagnosis.IsHangUp(err)
}

// withoutSchemeAdvice returns only the symptom if err is a schemeError, and otherwise err.
func withoutSchemeAdvice(err error) error {
	if scheme, ok := errors.AsType[*schemeError](err); ok {
		return scheme.cause.New(scheme.symptom)
	}
	return err
}
