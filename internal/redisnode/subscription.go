package redisnode

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

// A redisListener keeps one subscription connection to one node. It has two goroutines. One
// subscribes, which can make go-redis dial, and sends pings. The other reads, and has the connection
// made anew if it is silent: a gateway that forgot it tells nobody. go-redis could read by itself, but
// it does not miss the answers, and it panics at some malformed messages, which would end the process.
type redisListener struct {
	node  *RedisNode
	heard func(Heard)

	mu      sync.Mutex
	changes map[string]bool // channel: subscribe (true) or unsubscribe, not sent yet
	leaving map[string]int  // by channel: unsubscriptions that the node has not confirmed
	wake    chan struct{}

	answers atomic.Bool     // something has come over the connection that there is
	over    context.Context // ends with the listener
	end     context.CancelFunc
}

func newRedisListener(node *RedisNode, heard func(Heard)) *redisListener {
	l := &redisListener{node: node, heard: heard, changes: make(map[string]bool),
		leaving: make(map[string]int), wake: make(chan struct{}, 1)}
	l.over, l.end = context.WithCancel(context.Background())
	go l.run()
	return l
}

func (l *redisListener) Subscribe(channel string)   { l.change(channel, true) }
func (l *redisListener) Unsubscribe(channel string) { l.change(channel, false) }

func (l *redisListener) change(channel string, subscribe bool) {
	l.mu.Lock()
	l.changes[channel] = subscribe
	l.mu.Unlock()
	l.signal()
}

func (l *redisListener) signal() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// Close ends both goroutines.
func (l *redisListener) Close() { l.end() }

// run sends changes until the listener is closed.
func (l *redisListener) run() {
	defer func() {
		// A user's client may panic in its hooks; without the subscription waiting is slower, no
		// more than that.
		_ = recover()
	}()
	sub := l.node.client.Subscribe(context.Background())
	defer sub.Close()
	reading := false
	check := time.NewTicker(PingEvery)
	defer check.Stop()
	for {
		ping := false
		select {
		case <-l.wake:
		case <-check.C:
			ping = l.answers.Load()
		case <-l.over.Done():
			return
		}
		add, remove := l.takeChanges()
		ctx, cancel := context.WithTimeout(l.over, l.node.connect)
		if ping {
			_ = sub.Ping(ctx)
		}
		// Unsubscribe first. Then nothing arrives on the old channels any more once the new ones
		// are confirmed.
		if len(remove) > 0 {
			_ = sub.Unsubscribe(ctx, remove...)
		}
		// Errors need no answer: go-redis remembers the channels and subscribes when it has
		// reconnected, and whoever waits has a slow poll besides.
		if len(add) > 0 {
			_ = sub.Subscribe(ctx, add...)
			if !reading {
				reading = true
				go l.read(sub)
			}
		}
		cancel()
	}
}

func (l *redisListener) takeChanges() (add, remove []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for channel, subscribe := range l.changes {
		if subscribe {
			add = append(add, channel)
		} else {
			remove = append(remove, channel)
			l.leaving[channel]++
		}
	}
	clear(l.changes)
	return add, remove
}

// PingEvery is how often a subscription is pinged, counted from Listen.
const PingEvery = 5 * time.Second

// listenerSilence is how long a subscription may say nothing: until the next ping, and its answer.
// listenerPause is how long it rests after an error, so that a node that is down or answers nonsense
// does not keep us busy. Each further pause is twice as long, up to listenerMost.
const (
	listenerSilence = PingEvery + 2*time.Second

	listenerPause = 100 * time.Millisecond
	listenerMost  = time.Second
)

// read passes on what arrives. It ends when the subscription is closed.
func (l *redisListener) read(sub *redis.PubSub) {
	pause := listenerPause
	for failed := false; ; {
		message, err := l.receive(sub)
		l.answers.Store(err == nil)
		switch message := message.(type) {
		case *redis.Subscription:
			if l.isLast(message) {
				l.heard(Heard{Kind: Subscribed, Channel: message.Channel})
			}
		case *redis.Message:
			l.heard(Heard{Kind: Published, Channel: message.Channel, Payload: message.Payload})
		}
		if err != nil {
			l.mu.Lock()
			clear(l.leaving)
			l.mu.Unlock()
			if !failed {
				l.breaks()
			}
		}
		if err != nil && failed { // the first time go-redis connects anew, mostly at once
			select {
			case <-time.After(pause):
			case <-l.over.Done():
			}
			pause = min(2*pause, listenerMost)
		}
		if err == nil {
			pause = listenerPause
		}
		if failed = err != nil; errors.Is(err, redis.ErrClosed) {
			return
		}
	}
}

// breaks reports a lost connection: messages may be missed until the channels are confirmed again.
// It does nothing if Close ended the connection.
func (l *redisListener) breaks() {
	if l.over.Err() == nil {
		l.heard(Heard{Kind: Broken})
	}
}

// isLast reports whether the message confirms a subscription that will last. It will not if an
// unsubscription was sent after it: then messages are missed until the next subscription.
func (l *redisListener) isLast(message *redis.Subscription) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	left := l.leaving[message.Channel]
	if message.Kind == "subscribe" {
		return left == 0
	}
	if left--; left <= 0 {
		delete(l.leaving, message.Channel)
	} else {
		l.leaving[message.Channel] = left
	}
	return false
}

// receive waits for one message, and survives one that go-redis panics at. If it was silent for too
// long, go-redis closes the connection and makes another one the next time, which has its own limit.
func (l *redisListener) receive(sub *redis.PubSub) (message any, err error) {
	limit := listenerSilence
	if !l.answers.Load() {
		limit = max(limit, l.node.connect)
	}
	ctx, cancel := context.WithTimeout(l.over, limit)
	defer cancel()
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("the node's client panicked: %v", p)
		}
	}()
	return sub.Receive(ctx)
}
