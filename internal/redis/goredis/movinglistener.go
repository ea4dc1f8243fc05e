package goredis

import (
	"sync"

	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// A movingListener is a subscription that follows a slot from one primary to the next. It must be
// at the member that has the keys: PUBLISH counts only the subscribers of that member, and a
// release drops the waiters that it does not count. Sharded Pub/Sub would need Redis 7.
type movingListener struct {
	onEvent func(redisnode.Event)
	onClose func()

	// delivering is held during onEvent, so that the events of two servers never overlap. onEvent
	// may call the listener's methods, so they do not take it.
	delivering sync.Mutex

	mu       sync.Mutex // guards the fields below
	channels map[string]bool
	server   *RedisNode         // nil until the primary is known
	current  redisnode.Listener // at server
	closed   bool
}

func (l *movingListener) Subscribe(channel string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.channels[channel] = true
	if l.current != nil {
		l.current.Subscribe(channel)
	}
}

func (l *movingListener) Unsubscribe(channel string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.channels, channel)
	if l.current != nil {
		l.current.Unsubscribe(channel)
	}
}

// Close ends the subscription.
func (l *movingListener) Close() {
	l.onClose()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	if l.current != nil {
		l.current.Close()
	}
}

// moveTo moves the subscription to server. To the receiver that looks like a reconnect: Broken,
// and then Subscribed for each channel.
func (l *movingListener) moveTo(server *RedisNode) {
	l.delivering.Lock()
	defer l.delivering.Unlock()
	if replaced := l.attach(server); replaced {
		l.onEvent(redisnode.Event{Kind: redisnode.Broken})
	}
}

// attach subscribes to all channels at server. It reports whether that replaced a subscription.
func (l *movingListener) attach(server *RedisNode) (replaced bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return false
	}
	if replaced = l.current != nil; replaced {
		l.current.Close()
	}
	l.server = server
	l.current = server.Listen(func(event redisnode.Event) { l.deliver(server, event) })
	for channel := range l.channels {
		l.current.Subscribe(channel)
	}
	return replaced
}

// deliver passes on an event, unless the subscription has left the server that sent it.
func (l *movingListener) deliver(from *RedisNode, event redisnode.Event) {
	l.delivering.Lock()
	defer l.delivering.Unlock()
	l.mu.Lock()
	current := from == l.server
	l.mu.Unlock()
	if current {
		l.onEvent(event)
	}
}
