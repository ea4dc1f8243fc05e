package redlock

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/notify"
	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/internal/window"
	"github.com/quorumlock/quorumlock/quorum"
)

// A Client takes locks on a majority of a fixed set of nodes. Make one with New and keep it for as
// long as the application runs. Any number of goroutines may use it. The calls of a Client that New
// did not make fail with ErrInvalid.
type Client struct {
	cfg       Config
	engine    *quorum.Engine
	clock     clock.Clock
	log       *slog.Logger
	renewer   renewer
	lines     lines
	tries     *window.Window // limits how many are under way at once
	callbacks notify.Queue

	waitsUntil   atomic.Int64 // when Lock last said that it waits until, ns since the epoch
	saidNoQuorum atomic.Int64 // when it last said that it waits for a quorum, monotonic clock
	saidOwn      atomic.Int64 // the same, for a lock of its own
	saidForgot   atomic.Int64 // a bit for each node whose new memory was reported since it last failed

	notBefore atomic.Int64 // monotonic clock: rounds begun up to then count from a wrong moment

	done  chan struct{}  // closed when Close begins
	calls sync.WaitGroup // TryLock and Lock calls under way; added to under mu

	ending context.Context // ends when Close or Shutdown has no more time
	hurry  context.CancelFunc

	mu       sync.Mutex // guards closed
	closed   bool
	gone     chan struct{} // closed when Close is through
	closeErr error         // readable once gone is closed
}

// New makes a Client. It checks all of cfg and reports every fault in one error that matches
// ErrInvalid. It does not wait for the nodes, which may be down now and come up later. From then on the
// Client keeps a connection to each node in the background, until Close. So it notices a restart also
// while it has nothing to do, and the node votes again as soon as possible.
func New(cfg Config) (*Client, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, fmt.Errorf("redlock.New: %w", err)
	}
	nodes, err := cfg.nodes()
	if err != nil {
		return nil, fmt.Errorf("redlock.New: %w", err)
	}
	return newClient(cfg, nodes, clock.System{}), nil
}

// nodes makes the nodes that cfg names.
func (cfg *Config) nodes() ([]quorum.Node, error) {
	var nodes []quorum.Node
	for i, client := range cfg.Clients {
		name := fmt.Sprintf("client %d (%s)", i+1, clientAddr(client))
		nodes = append(nodes, redisnode.WrapWithin(client, name, cfg.NodeTimeout, cfg.ConnectTimeout))
	}
	for i, addr := range cfg.Addrs {
		node, err := redisnode.DialWithin(addr, cfg.NodeTimeout, cfg.ConnectTimeout)
		if err != nil {
			return nil, invalid("Addrs[%d]: %v", i, err)
		}
		nodes = append(nodes, node)
	}
	return nodes, nil
}

func newClient(cfg Config, nodes []quorum.Node, clk clock.Clock) *Client {
	c := &Client{cfg: cfg, clock: clk, log: cfg.Logger, done: make(chan struct{}),
		gone: make(chan struct{}), tries: window.New(mostTries, mostTries, cfg.NodeTimeout/8)}
	c.ending, c.hurry = context.WithCancel(context.Background())
	c.renewer.client = c
	c.engine = quorum.New(nodes, quorum.Settings{
		NodeTimeout: cfg.NodeTimeout,
		MaxTTL:      cfg.MaxTTL,
		DriftFactor: cfg.driftFactor(true),
		Prefix:      cfg.Prefix,
		Clock:       clk,
		Guard:       !cfg.DisableRestartGuard, TrustReplicas: cfg.TrustReplicas,
		LookOnly: cfg.lookOnly,
		OwnStep:  c.ownStep,
		Warn:     c.nodeWarning,
		Met:      c.nodeMet,
		Trouble:  c.nodeChanged,
	})
	for _, warning := range append(cfg.warnings(), cfg.addrWarnings()...) {
		c.log.Warn("redlock: " + warning)
	}
	if !cfg.lookOnly && !cfg.DisableRestartGuard {
		c.engine.Attend()
	}
	return c
}

// ownStep is called when our own clocks stood still for d, as in a suspended machine. Every
// validity is that much shorter.
func (c *Client) ownStep(d time.Duration) {
	c.log.Warn("redlock: this machine was suspended, or its clock was stepped", "by", d)
	if d <= 0 {
		return
	}
	// Rounds that began before it count from too late a moment: what they say is not used.
	c.notBefore.Store(int64(c.clock.Now().Mono))
	for _, l := range c.renewer.all() {
		l.shorten(d)
	}
}

// misdated reports whether a round began before our clocks stood still unseen.
func (c *Client) misdated(started clock.Reading) bool {
	return int64(started.Mono) <= c.notBefore.Load() && c.notBefore.Load() != 0
}

// String describes the client for logs, without passwords.
func (c *Client) String() string {
	if !c.made() {
		return "redlock client not created by New"
	}
	return fmt.Sprintf("redlock client %s of %s", c.cfg.Identity, strings.Join(c.nodeNames(), ", "))
}

// begin enters a call that Close waits for. The caller ends it with c.calls.Done.
func (c *Client) begin(ctx context.Context, op, name string) error {
	if !c.made() {
		return during(op, name, errNotMade)
	}
	if ctx == nil {
		return during(op, name, invalid("the context is nil"))
	}
	if err := checkName(name); err != nil {
		return during(op, "", err)
	}
	return c.enter(ctx, op, name)
}

// made reports whether New made the Client. A zero Client can do nothing.
func (c *Client) made() bool { return c != nil && c.engine != nil }

// errNotMade is the error of a Client that New did not make.
var errNotMade = invalid("the Client was not created by New")

// enter is like begin, but does not check the name and the context.
func (c *Client) enter(ctx context.Context, op, name string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return &RoundError{Op: op, Name: name, kinds: []error{ErrClosed}}
	}
	if err := ctx.Err(); err != nil {
		return &RoundError{Op: op, Name: name, kinds: []error{err}}
	}
	c.calls.Add(1)
	return nil
}

func (c *Client) nodeNames() (names []string) {
	for i := range c.engine.Nodes() {
		names = append(names, c.engine.NodeName(i))
	}
	return names
}

func (c *Client) isClosed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.closed
}
