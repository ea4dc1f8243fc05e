package peers

import (
	"cmp"
	"context"
	"errors"
	"net"
	"sync"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"
)

// A Dialer connects to a node, like redis.Options.Dialer. Nil means no added delay.
type Dialer func(ctx context.Context, network, addr string) (net.Conn, error)

const (
	// delayedPoolSize is large because a slow network keeps each connection busy for longer.
	delayedPoolSize = 1024
	// warmConns is the number of connections opened to each node in advance: enough for one
	// attempt and for the remaining requests of the previous one.
	warmConns = 4
	// maxDials keeps concurrent dials within a server's backlog.
	maxDials = 384
)

// DialAll returns a go-redis client for each node. The clients never retry a command, respect
// context deadlines, and open as many connections as their callers need.
func DialAll(addrs []string, dial Dialer) []*redis.Client {
	clients := make([]*redis.Client, len(addrs))
	for i, addr := range addrs {
		clients[i] = redis.NewClient(&redis.Options{
			Addr: addr, Dialer: dial, PoolSize: delayedPoolSize, MaxRetries: -1,
			ContextTimeoutEnabled: true, Protocol: 2, DisableIdentity: true,
			MaintNotificationsConfig: &maintnotifications.Config{
				Mode: maintnotifications.ModeDisabled,
			},
		})
	}
	return clients
}

// Connect fills each client's pool with perNode connections, as in a long-running service.
func Connect(ctx context.Context, clients []*redis.Client, perNode int) error {
	// A client's first connection changes its default options, which its Conns read without a lock.
	for _, client := range clients {
		if err := client.Ping(ctx).Err(); err != nil {
			return err
		}
	}
	errs := make([]error, len(clients)*perNode)
	dials := make(chan struct{}, maxDials)
	var wg sync.WaitGroup
	for i := range errs {
		conn := clients[i%len(clients)].Conn()
		defer conn.Close() // returns it to the pool
		dials <- struct{}{}
		wg.Go(func() {
			errs[i] = conn.Ping(ctx).Err()
			<-dials
		})
	}
	wg.Wait()
	return cmp.Or(errs...)
}

// CloseAll closes the clients.
func CloseAll(clients []*redis.Client) error {
	var errs []error
	for _, client := range clients {
		errs = append(errs, client.Close())
	}
	return errors.Join(errs...)
}
