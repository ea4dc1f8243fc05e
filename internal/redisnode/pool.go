package redisnode

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"
)

// DefaultConnectTimeout is the default time limit for establishing a connection.
const DefaultConnectTimeout = 5 * time.Second

// The maximum numbers of batches and of probes in flight to one node.
const (
	MaxBatches = 16
	MaxProbes  = 4
)

// ProbeInterval is the longest pause between two probes of a failing node. It lets a recovered node
// vote again within a second.
const ProbeInterval = 500 * time.Millisecond

const (
	// maxConnectionAge is the age at which connections are replaced. An address can move to a new
	// server while the old one stays up, and no connection breaks then.
	maxConnectionAge = time.Minute
	// renewalRetryDelay is the shortest time between two tries to replace them.
	renewalRetryDelay = 10 * time.Second
)

// A pool holds the connections that carry batches to one node.
//
// Connecting can take much longer than a reply: it may involve DNS, TLS, AUTH and a sidecar proxy
// that must connect too. The pool therefore connects in the background with a separate timeout, and
// a batch uses a connection that is ready. If go-redis connected on behalf of a batch, the attempt
// would be canceled at the batch's deadline, and the next batch would start over.
type pool struct {
	options   redis.Options // for one connection
	timeout   time.Duration // for establishing one connection
	onConnect func()        // called for each new connection
	idle      chan *connection
	lifetime  context.Context // ends when the node is closed
	cancel    context.CancelFunc

	generation atomic.Int64 // connections of earlier generations are not reused

	mu           sync.Mutex // guards the fields below
	open         int
	dialing      int
	lastDial     time.Time // when the newest dial started
	lastRenewal  time.Time // when the newest renewal started
	missingSince time.Time // when dialing started; zero if a connection exists or none is needed
	schemeErr    error     // the last dial error, if it suggests a wrong URL scheme
}

// A connection is a go-redis client that dials only once. go-redis thus handles connection setup,
// and checks that the connection is alive before reusing it.
type connection struct {
	client    *redis.Client
	pipe      redis.Pipeliner // of client, for batches
	netConn   net.Conn        // of client
	rtt       time.Duration   // round-trip time when the connection was new
	pooled    bool            // older than the call that has taken it
	answered  bool            // the node has replied since the connection was taken
	idleSince time.Time
	madeAt    time.Time   // zero: it is never renewed
	warm      atomic.Bool // the node has just replied, so the next use skips the liveness check

	generation int64 // of the pool, when the connection was added
}

// errIdleClosed reports that a connection was closed while it was idle. Nothing was sent.
var errIdleClosed = errors.New("connection closed")

func newPool(options redis.Options, timeout time.Duration, onConnect func()) *pool {
	p := &pool{options: options, timeout: timeout, onConnect: onConnect,
		idle: make(chan *connection, MaxBatches+MaxProbes)}
	p.lifetime, p.cancel = context.WithCancel(context.Background())
	return p
}

// get returns a ready connection, waiting for one until ctx ends. If probing is set, get starts no
// new dial while a recent dial is still in progress.
func (p *pool) get(ctx context.Context, probing bool) (*connection, error) {
	select {
	case conn := <-p.idle:
		conn.pooled = true
		return conn, nil
	default:
	}
	requestedAt, failed := time.Now(), make(chan error, 1)
	p.mu.Lock()
	if p.dialing < MaxBatches && !(probing && p.dialing > 0 && time.Since(p.lastDial) < ProbeInterval) {
		p.lastDial = requestedAt
		if p.dialing++; p.open == 0 && p.missingSince.IsZero() {
			p.missingSince = p.lastDial
		}
		go p.addConnection(failed)
	}
	p.mu.Unlock()
	select {
	case conn := <-p.idle:
		// The connection may have been made for an earlier call, and across a stall of this
		// process. It may then be closed already, and its round trip includes the stall.
		conn.pooled = conn.madeAt.Before(requestedAt)
		rtt := min(conn.rtt, time.Since(requestedAt))
		if deadline, ok := ctx.Deadline(); !ok || time.Until(deadline) > rtt {
			return conn, nil
		}
		p.put(conn) // the reply would be late, and a timeout closes the connection
	case err := <-failed:
		return nil, err
	case <-p.lifetime.Done():
		return nil, redis.ErrClosed
	case <-ctx.Done():
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return nil, p.stillConnecting(requestedAt)
}

// stillConnecting returns the error for a dial that is still in progress. p.mu must be held.
func (p *pool) stillConnecting(since time.Time) error {
	err := fmt.Errorf("%w: still connecting for %v", ErrTimeout,
		time.Since(since).Round(time.Millisecond))
	if p.schemeErr != nil {
		err = fmt.Errorf("%w; last attempt: %v", err, p.schemeErr)
	}
	return err
}

// connectingError reports how long the pool has been waiting for its first connection. It returns
// nil if the pool has a connection or needs none.
func (p *pool) connectingError() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.missingSince.IsZero() {
		return nil
	}
	return p.stillConnecting(p.missingSince)
}

// addConnection dials and adds the connection to the pool, or sends the error to failed.
func (p *pool) addConnection(failed chan<- error) {
	ctx, cancel := context.WithTimeout(p.lifetime, p.timeout)
	defer cancel()
	conn, err := p.connect(ctx)
	p.mu.Lock()
	p.dialing--
	if err == nil {
		p.open++
	}
	p.schemeErr = nil
	if schemeErr := (*schemeError)(nil); errors.As(err, &schemeErr) {
		p.schemeErr = schemeErr
	}
	if err == nil || p.dialing == 0 {
		p.missingSince = time.Time{}
	}
	p.mu.Unlock()
	if err != nil {
		failed <- err
		return
	}
	p.onConnect()
	conn.generation = p.generation.Load() // only now, because a caller may be waiting for it
	p.put(conn)
}

// connect blocks until the node has answered on a new connection.
func (p *pool) connect(ctx context.Context) (*connection, error) {
	conn := new(connection)
	var dialed atomic.Bool
	var connectedAt time.Time
	dialErr := make(chan error, 1)
	options, dial := p.options, p.options.Dialer
	options.Dialer = func(_ context.Context, network, addr string) (net.Conn, error) {
		if dialed.Swap(true) {
			return failedConn{fmt.Errorf("%w", errIdleClosed)}, nil // go-redis unwraps one layer
		}
		netConn, err := dial(ctx, network, addr)
		conn.netConn = netConn
		dialErr <- err
		if s, ok := netConn.(socket); ok {
			netConn = warmConn{socket: s, owner: conn}
		}
		return netConn, err
	}
	options.OnConnect = func(context.Context, *redis.Conn) error {
		connectedAt = time.Now()
		return nil
	}
	conn.client = redis.NewClient(&options)
	conn.pipe = conn.client.Pipeline()
	// go-redis honors only the deadline of ctx, which may be far off when the node is closed.
	defer context.AfterFunc(p.lifetime, func() { conn.client.Close() })()
	err := conn.client.Ping(ctx).Err()
	if err != nil && (connectedAt.IsZero() || !IsErrorReply(err)) { // an ACL may forbid PING
		conn.client.Close()
		// At the deadline go-redis returns without waiting for the dialer. The dialer also ends
		// with ctx, and its error is more specific.
		if dialed.Load() {
			if schemeErr, ok := errors.AsType[*schemeError](<-dialErr); ok {
				return nil, schemeErr
			}
		}
		return nil, err
	}
	conn.rtt, conn.madeAt = time.Since(connectedAt), connectedAt
	return conn, nil
}

// put returns a working connection to the pool.
func (p *pool) put(conn *connection) {
	if conn.generation != p.generation.Load() {
		p.close(conn)
		return
	}
	conn.answered, conn.idleSince = false, time.Now()
	isOld := !conn.madeAt.IsZero() && conn.idleSince.Sub(conn.madeAt) > maxConnectionAge
	p.addIdle(conn)
	if isOld {
		p.startRenewal()
	}
}

// startRenewal calls renew in the background, unless it has done so recently.
func (p *pool) startRenewal() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.lastRenewal) >= renewalRetryDelay {
		p.lastRenewal = time.Now()
		go p.renew(p.open)
	}
}

// renew makes n connections, and then replaces all others at once, so that calls neither wait nor
// alternate between two servers. If it cannot connect, the old connections stay in use.
func (p *pool) renew(n int) {
	ctx, cancel := context.WithTimeout(p.lifetime, p.timeout)
	defer cancel()
	made := make(chan *connection, n)
	var dials sync.WaitGroup
	for range n {
		dials.Go(func() {
			if conn, err := p.connect(ctx); err == nil {
				made <- conn
			}
		})
	}
	dials.Wait()
	close(made)
	if len(made) == 0 {
		return
	}
	p.mu.Lock()
	p.open += len(made)
	p.mu.Unlock()
	p.retire()
	p.onConnect()
	for conn := range made {
		conn.generation = p.generation.Load()
		p.put(conn)
	}
}

// addIdle adds a connection to the idle list. It then checks whether the node was closed in the
// meantime, because Close sees only idle connections.
func (p *pool) addIdle(conn *connection) {
	select {
	case p.idle <- conn:
	default:
		p.close(conn)
	}
	if p.lifetime.Err() != nil {
		p.closeIdle(time.Now())
	}
}

// closeIdle closes the connections that have been idle since cutoff or earlier. If the node is
// closed, it closes all idle connections.
func (p *pool) closeIdle(cutoff time.Time) {
	for range len(p.idle) {
		select {
		case conn := <-p.idle:
			if p.lifetime.Err() == nil && conn.idleSince.After(cutoff) {
				p.addIdle(conn)
			} else {
				p.close(conn)
			}
		default:
		}
	}
}

// retire closes the idle connections now, and the others when they are returned.
func (p *pool) retire() {
	p.generation.Add(1)
	p.closeIdle(time.Now())
}

func (p *pool) close(conn *connection) {
	conn.client.Close()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.open--
}

// warmPeriod is how long after a reply a connection is assumed to be alive. If it closed within
// that period, the call fails with a StaleError, just as if it had closed during the call.
const warmPeriod = 500 * time.Microsecond

// A warmConn skips the system call with which go-redis checks a connection before each use, if the
// node has just replied on that connection.
type warmConn struct {
	socket
	owner *connection
}

// A socket is a connection that go-redis can check for liveness. A TLS connection is not a socket.
type socket interface {
	net.Conn
	syscall.Conn
}

// SyscallConn implements syscall.Conn.
func (c warmConn) SyscallConn() (syscall.RawConn, error) {
	raw, err := c.socket.SyscallConn()
	if err == nil && c.owner.warm.Swap(false) {
		return skippedCheck{raw}, nil
	}
	return raw, err
}

// skippedCheck is a raw connection on which the liveness check always passes.
type skippedCheck struct{ syscall.RawConn }

func (skippedCheck) Read(func(fd uintptr) bool) error { return nil }
