package redisnode

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

// DefaultConnectTimeout is how long making a connection may take where nothing else is said.
const DefaultConnectTimeout = 5 * time.Second

// How many batches, and how many probes, may be under way to one node at once.
const (
	MaxBatches = 16
	MaxProbes  = 4
)

// ProbeEvery is the longest pause between two probes of a failing node, so that a node that is back
// votes within a second.
const ProbeEvery = 500 * time.Millisecond

// connections are those that batches to one node go over. Making one can take many times as long as
// an answer: the look-up of a name, TLS, AUTH, a side-car that connects in turn. So they are made in
// the background with a time of their own, and a batch goes over one that is ready. If go-redis made
// them for the batch, they would end with its time, and the next batch would begin anew.
type connections struct {
	options redis.Options // for one connection
	timeout time.Duration // for making one
	made    func()        // called when one was made
	idle    chan *connection
	over    context.Context // ends with the node
	end     context.CancelFunc

	mu     sync.Mutex // guards all below
	open   int
	making int
	began  time.Time // the newest that is being made
	since  time.Time // when making began; zero: there are connections, or nobody wants one
	scheme error     // why the last try failed, if the address may have the wrong scheme
}

// A connection is a go-redis client that connects once. So go-redis sees to the first words with the
// node, and looks whether the connection is still alive before it is used again.
type connection struct {
	client   *redis.Client
	trip     time.Duration // how long the node took to answer on it when it was new
	pooled   bool          // it has been taken from the pool, and not just been made
	answered bool          // since it was taken
	rested   time.Time     // since when it is idle
	warm     atomic.Bool   // its next use needs no look, see warmConn
}

// errGone is the error of a connection that ended while nobody used it. Nothing was sent.
var errGone = errors.New("connection closed")

func newConnections(options redis.Options, timeout time.Duration, made func()) *connections {
	c := &connections{options: options, timeout: timeout, made: made,
		idle: make(chan *connection, MaxBatches+MaxProbes)}
	c.over, c.end = context.WithCancel(context.Background())
	return c
}

// take returns a connection that is ready, and waits for one until ctx ends. If probing is set, it
// does not have another one made while one is under way that was begun not long ago.
func (c *connections) take(ctx context.Context, probing bool) (*connection, error) {
	select {
	case conn := <-c.idle:
		conn.pooled = true
		return conn, nil
	default:
	}
	wanted, failed := time.Now(), make(chan error, 1)
	c.mu.Lock()
	if c.making < MaxBatches && !(probing && c.making > 0 && time.Since(c.began) < ProbeEvery) {
		c.began = wanted
		if c.making++; c.open == 0 && c.since.IsZero() {
			c.since = c.began
		}
		go c.make(failed)
	}
	c.mu.Unlock()
	select {
	case conn := <-c.idle:
		if deadline, ok := ctx.Deadline(); !ok || time.Until(deadline) > conn.trip {
			return conn, nil
		}
		c.put(conn) // an answer could not come in time, and that would cost the connection
	case err := <-failed:
		return nil, err
	case <-ctx.Done():
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return nil, c.stillConnecting(wanted)
}

// stillConnecting is called with c.mu held.
func (c *connections) stillConnecting(since time.Time) error {
	err := fmt.Errorf("%w: still connecting for %v", ErrTimeout,
		time.Since(since).Round(time.Millisecond))
	if c.scheme != nil {
		err = fmt.Errorf("%w; last attempt: %v", err, c.scheme)
	}
	return err
}

// missing says since when there is no connection although one is wanted; nil: there is one.
func (c *connections) missing() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.since.IsZero() {
		return nil
	}
	return c.stillConnecting(c.since)
}

// make makes one more connection.
func (c *connections) make(failed chan<- error) {
	ctx, cancel := context.WithTimeout(c.over, c.timeout)
	defer cancel()
	conn, err := c.connect(ctx)
	c.mu.Lock()
	c.making--
	if err == nil {
		c.open++
	}
	c.scheme = nil
	if wrong := (*schemeError)(nil); errors.As(err, &wrong) {
		c.scheme = wrong
	}
	if err == nil || c.making == 0 {
		c.since = time.Time{}
	}
	c.mu.Unlock()
	if err != nil {
		failed <- err
		return
	}
	c.made()
	c.put(conn)
}

// connect blocks until the node has answered on a new connection.
func (c *connections) connect(ctx context.Context) (*connection, error) {
	conn := new(connection)
	var dialed atomic.Bool
	var greeted time.Time
	dialErr := make(chan error, 1)
	options, dial := c.options, c.options.Dialer
	options.Dialer = func(_ context.Context, network, addr string) (net.Conn, error) {
		if dialed.Swap(true) {
			return unmadeConn{fmt.Errorf("%w", errGone)}, nil // go-redis takes one layer off
		}
		made, err := dial(ctx, network, addr)
		dialErr <- err
		if s, ok := made.(socket); ok {
			made = warmConn{s, conn}
		}
		return made, err
	}
	options.OnConnect = func(context.Context, *redis.Conn) error {
		greeted = time.Now()
		return nil
	}
	conn.client = redis.NewClient(&options)
	// go-redis goes by the deadline of ctx only, and that may be far away when the node is closed.
	defer context.AfterFunc(c.over, func() { conn.client.Close() })()
	err := conn.client.Ping(ctx).Err()
	if err != nil && (greeted.IsZero() || !IsErrorReply(err)) { // some users may not say PING
		conn.client.Close()
		// At the deadline go-redis does not wait for the dialer, which ends with ctx and knows more.
		if dialed.Load() {
			if wrong, ok := errors.AsType[*schemeError](<-dialErr); ok {
				return nil, wrong
			}
		}
		return nil, err
	}
	conn.trip = time.Since(greeted)
	return conn, nil
}

// put gives back a connection that works.
func (c *connections) put(conn *connection) {
	conn.answered, conn.rested = false, time.Now()
	c.keep(conn)
}

// keep makes a connection idle. Whoever does that looks afterwards whether the node was closed
// meanwhile, because Close sees only those that are idle.
func (c *connections) keep(conn *connection) {
	select {
	case c.idle <- conn:
	default:
		c.close(conn)
	}
	if c.over.Err() != nil {
		c.drop(time.Now())
	}
}

// drop closes all that are idle since before then, or all if the node was closed.
func (c *connections) drop(then time.Time) {
	for range len(c.idle) {
		select {
		case conn := <-c.idle:
			if c.over.Err() == nil && conn.rested.After(then) {
				c.keep(conn)
			} else {
				c.close(conn)
			}
		default:
		}
	}
}

func (c *connections) close(conn *connection) {
	conn.client.Close()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.open--
}
