package integration

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"
)

// commandTimeout limits one command to a node.
const commandTimeout = 5 * time.Second

// Do sends one command directly to the server, bypassing the proxy, as a user with all permissions.
// The reply is a string, an int64, nil or []any. An error reply is returned as an error.
func (n *Node) Do(ctx context.Context, command ...any) (any, error) {
	n.mu.Lock()
	mapped := n.mappedAddr
	if name := faultName(command); name != "" {
		n.recordFault(name)
	}
	n.mu.Unlock()
	if mapped == "" {
		return nil, fmt.Errorf("integration: %v to %s: the node is down", command[0], n.Addr())
	}
	return n.send(ctx, mapped, command...)
}

// send runs one command on a new connection, so that it reaches the current server process.
func (n *Node) send(ctx context.Context, addr string, command ...any) (any, error) {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	options := &redis.Options{
		Addr: addr, Username: admin, Password: n.settings.secret, Protocol: 2,
		MaxRetries: -1, DialerRetries: 1, PoolSize: 1, ContextTimeoutEnabled: true,
		ReadTimeout: commandTimeout, DisableIdentity: true,
		MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
	}
	if n.settings.ca != nil {
		options.TLSConfig = n.settings.ca.ClientConfig()
	}
	c := redis.NewClient(options)
	defer c.Close()
	reply, err := c.Do(ctx, command...).Result()
	if errors.Is(err, redis.Nil) {
		return nil, nil
	}
	return reply, err
}
