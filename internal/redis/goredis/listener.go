package goredis

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/time/rate"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/notify"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// A redisListener maintains one subscription connection to one node, with two goroutines. The first
// subscribes, which can make go-redis dial, and sends pings. The second reads, and forces a
// reconnect if the connection stays silent, because a gateway can drop a connection without notice.
// The reader built into go-redis is not used: it does not detect unanswered pings, and it panics on
// some malformed messages, which would crash the process.
type redisListener struct {
	node    *RedisNode
	onEvent func(redisnode.Event)
	redials *rate.Limiter

	mu            sync.Mutex
	changes       map[string]channelChange // unsent changes, by channel
	unsubscribing map[string]int           // unconfirmed unsubscribe requests, by channel
	wake          chan struct{}

	moves int64 // the node's count of moves when the connection was made; only for the reader

	alive    atomic.Bool     // the current connection has delivered data
	lifetime context.Context // ends when the listener is closed
	cancel   context.CancelFunc
}

// A channelChange is what a listener has been asked to do with a channel.
type channelChange uint8

const (
	subscribe channelChange = iota
	unsubscribe
)

func newRedisListener(node *RedisNode, onEvent func(redisnode.Event)) *redisListener {
	l := &redisListener{node: node, onEvent: onEvent,
		redials: rate.NewLimiter(rate.Every(maxListenerBackoff), listenerRedialBurst),
		changes: make(map[string]channelChange), unsubscribing: make(map[string]int),
		wake: make(chan struct{}, 1), moves: node.failover.moves.Load()}
	l.lifetime, l.cancel = context.WithCancel(context.Background())
	go l.run()
	return l
}

func (l *redisListener) Subscribe(channel string)   { l.change(channel, subscribe) }
func (l *redisListener) Unsubscribe(channel string) { l.change(channel, unsubscribe) }

func (l *redisListener) change(channel string, change channelChange) {
	l.mu.Lock()
	l.changes[channel] = change
	l.mu.Unlock()
	notify.Wake(l.wake)
}

// Close stops both goroutines.
func (l *redisListener) Close() { l.cancel() }

// run sends changes until the listener is closed.
func (l *redisListener) run() {
	defer func() {
		// Hooks on a user's client may panic. Losing the subscription only makes waiting slower.
		_ = recover()
	}()
	sub := l.node.client.Subscribe(context.Background())
	defer sub.Close()
	reading := false
	check := time.NewTicker(redisnode.PingInterval)
	defer check.Stop()
	for {
		ping := false
		select {
		case <-l.wake:
		case <-check.C:
			ping = l.alive.Load()
		case <-l.lifetime.Done():
			return
		}
		add, remove := l.takeChanges()
		ctx, cancel := context.WithTimeout(l.lifetime, l.node.connectTimeout)
		if ping {
			_ = sub.Ping(ctx)
		}
		// Unsubscribe first, so that the old channels are quiet once the new ones are confirmed.
		var removeErr, addErr error
		if len(remove) > 0 {
			removeErr = sub.Unsubscribe(ctx, remove...)
		}
		// Errors need no retry. go-redis subscribes again after it reconnects, and waiting clients
		// also poll at a low rate.
		if len(add) > 0 {
			addErr = sub.Subscribe(ctx, add...)
			if !reading {
				reading = true
				go l.read(sub)
			}
		}
		cancel()
		if removeErr != nil || addErr != nil {
			l.limitRedials()
		}
	}
}

// limitRedials pauses after an error if there have been many. go-redis dials after each, and a
// server may close every connection that it has confirmed.
func (l *redisListener) limitRedials() {
	if delay := l.redials.Reserve().Delay(); delay > 0 {
		clock.Sleep(l.lifetime, delay)
	}
}

func (l *redisListener) takeChanges() (add, remove []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for channel, change := range l.changes {
		if change == subscribe {
			add = append(add, channel)
		} else {
			remove = append(remove, channel)
			l.unsubscribing[channel]++
		}
	}
	clear(l.changes)
	return add, remove
}

// listenerTimeout is how long a subscription may be silent: one ping interval, plus time for the
// reply. After errors the listener backs off, so that a node that is down or sends invalid replies
// does not keep it busy. The delay doubles from minListenerBackoff to maxListenerBackoff.
const (
	listenerTimeout = redisnode.PingInterval + 2*time.Second

	minListenerBackoff = 100 * time.Millisecond
	maxListenerBackoff = time.Second

	listenerRedialBurst = 10 // see limitRedials
)

// read delivers events until the subscription is closed.
func (l *redisListener) read(sub *redis.PubSub) {
	backoff := minListenerBackoff
	failing := false
	for {
		message, err := l.receive(sub)
		l.alive.Store(err == nil)
		if err == nil {
			l.deliver(message)
			failing = false
			backoff = minListenerBackoff
			continue
		}
		l.forgetUnsubscribes()
		if failing {
			clock.Sleep(l.lifetime, backoff)
			backoff = min(2*backoff, maxListenerBackoff)
		} else { // after the first error go-redis usually reconnects at once
			failing = true
			l.reportBroken()
			l.limitRedials()
		}
		if errors.Is(err, redis.ErrClosed) {
			return
		}
	}
}

// deliver reports a message from go-redis, if it is an event.
func (l *redisListener) deliver(message any) {
	switch message := message.(type) {
	case *redis.Subscription:
		if l.isFinalSubscribe(message) {
			l.onEvent(redisnode.Event{Kind: redisnode.Subscribed, Channel: message.Channel})
		}
	case *redis.Message:
		l.onEvent(redisnode.Event{Kind: redisnode.Published, Channel: message.Channel,
			Payload: message.Payload})
	}
}

// forgetUnsubscribes drops the requests that a lost connection can no longer confirm.
func (l *redisListener) forgetUnsubscribes() {
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.unsubscribing)
}

// reportBroken reports a lost connection: messages may be missed until the channels are confirmed
// again. It does nothing if Close ended the connection.
func (l *redisListener) reportBroken() {
	if l.lifetime.Err() == nil {
		l.onEvent(redisnode.Event{Kind: redisnode.Broken})
	}
}

// isFinalSubscribe reports whether the message confirms a subscription that no pending unsubscribe
// request will undo. After such a request, messages are missed until the next subscription.
func (l *redisListener) isFinalSubscribe(message *redis.Subscription) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	left := l.unsubscribing[message.Channel]
	if message.Kind == "subscribe" {
		return left == 0
	}
	if left--; left <= 0 {
		delete(l.unsubscribing, message.Channel)
	} else {
		l.unsubscribing[message.Channel] = left
	}
	return false
}

// receive waits for one message, and recovers if go-redis panics on it. After a timeout go-redis
// closes the connection. The next call then reconnects, and gets at least the connect timeout.
func (l *redisListener) receive(sub *redis.PubSub) (message any, err error) {
	limit := listenerTimeout
	if !l.alive.Load() {
		limit = max(limit, l.node.connectTimeout)
	}
	moves := l.node.failover.moves.Load()
	if moves != l.moves && l.alive.Load() {
		limit = 0 // the connection may still lead to the former primary
	}
	ctx, cancel := context.WithTimeout(l.lifetime, limit)
	defer cancel()
	defer func() {
		if err != nil {
			l.moves = moves
		}
	}()
	defer redisnode.RecoverAsError(&err)
	return sub.Receive(ctx)
}
