package goredis

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"regexp"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/redis/diagnosis"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisaddr"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// A group is what a node keeps of an address that names a Sentinel group. The node uses a failover
// client in the same way as a user's, but owns it.
type group struct {
	sentinelUser, sentinelPassword string
	disconnect                     context.CancelFunc // ends the dials and calls in flight
	primary                        *primaryWatch
	sentinels                      *sentinelSet
	lacksPort                      bool // the first sentinel has the default port of Redis
}

// sentinelSteps is how many timeouts of a sentinel fit into the connect timeout. go-redis asks a
// silent sentinel twice, and then once more together with the others. If the connect timeout ends
// first, it keeps that sentinel, and so never finds the new primary.
const sentinelSteps = 4

// dialGroup is dialWithTLS for an address that names a group.
func dialGroup(
	addr string, own *tls.Config, timeout, connectTimeout time.Duration,
) (*RedisNode, error) {
	parsed, name, err := redisaddr.ParseGroup(addr)
	if err != nil {
		return nil, err
	}
	lifetime, disconnect := context.WithCancel(context.Background())
	options := failoverOptions(parsed, timeout, connectTimeout)
	dial := dialer(&redis.Options{DialTimeout: connectTimeout, TLSConfig: options.TLSConfig}, own)
	primary := new(primaryWatch)
	options.Dialer = boundedDialer(lifetime, maxElements,
		primary.watching(dialDuring(lifetime, dial)))
	client := redis.NewFailoverClient(options)
	client.AddHook(primary)
	node := WrapWithTimeouts(client, name, timeout, connectTimeout)
	node.group = &group{sentinelUser: options.SentinelUsername,
		sentinelPassword: options.SentinelPassword, disconnect: disconnect, primary: primary,
		sentinels: newSentinelSet(options), lacksPort: redisaddr.LacksPort(addr)}

	// The client has copied the options for the servers, and reads those for the sentinels later.
	options.OnConnect = node.group.sentinels.onConnect
	options.MaxRetries = -1
	options.DialTimeout = connectTimeout / sentinelSteps
	options.ReadTimeout = connectTimeout / sentinelSteps
	options.WriteTimeout = connectTimeout / sentinelSteps
	return node, nil
}

// failoverOptions returns the options of a group's client, apart from the Dialer. It keeps the
// retries of go-redis, which replace a pooled connection that was closed while it was idle.
func failoverOptions(
	parsed *redis.FailoverOptions, timeout, connectTimeout time.Duration,
) *redis.FailoverOptions {
	return &redis.FailoverOptions{
		MasterName:    parsed.MasterName,
		SentinelAddrs: parsed.SentinelAddrs,
		TLSConfig:     parsed.TLSConfig,
		DB:            parsed.DB,
		ClientName:    parsed.ClientName,

		SentinelUsername:          parsed.SentinelUsername,
		SentinelPassword:          parsed.SentinelPassword,
		SentinelAuthEmptyPassword: parsed.SentinelAuthEmptyPassword,
		Username:                  parsed.Username,
		Password:                  parsed.Password,
		AuthEmptyPassword:         parsed.AuthEmptyPassword,

		ConnMaxIdleTime:       parsed.ConnMaxIdleTime,
		ConnMaxLifetime:       parsed.ConnMaxLifetime,
		ConnMaxLifetimeJitter: parsed.ConnMaxLifetimeJitter,

		Protocol:              cmp.Or(parsed.Protocol, 2),
		PipelinePoolSize:      redisnode.MaxBatches,
		DialerRetries:         1,
		DialTimeout:           connectTimeout,
		ReadTimeout:           max(connectTimeout, timeout),
		WriteTimeout:          max(connectTimeout, timeout),
		ContextTimeoutEnabled: true,
		DisableIdentity:       true,
	}
}

// dialDuring returns a dialer that also gives up when lifetime ends. Closing a failover client
// waits for its dials of sentinels.
func dialDuring(lifetime context.Context, dial redis.DialHook) redis.DialHook {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(lifetime, cancel)()
		return dial(ctx, network, addr)
	}
}

// close closes the group's client.
func (g *group) close(client *redis.Client) error {
	g.disconnect()
	if err := client.Close(); !errors.Is(err, net.ErrClosed) {
		return err
	}
	return nil // disconnect has closed a connection first
}

// explain says which part of the address has caused an error reply, if any has.
func (g *group) explain(err error, servers *redis.Options) error {
	reply, atSentinel := redisnode.ReplyText(err), diagnosis.IsSentinelFailure(err)
	refused := failedLogin.MatchString(reply) || redisnode.ErrorCode(reply) == "NOAUTH"
	if atSentinel {
		err = hidePassword(err, g.sentinelPassword)
	}
	switch {
	case atSentinel && diagnosis.IsUnknownGroup(err):
		return advised(fmt.Errorf("%w (a sentinel does not know this master_name)", err))
	case atSentinel && refused:
		return loginError(err, fault.SentinelLogin, g.sentinelUser, g.sentinelPassword)
	case refused:
		return loginError(err, fault.PrimaryLogin, servers.Username, servers.Password)
	}
	return err
}

// withPortAdvice adds the usual port to a failure of sentinels that have never named a primary, if
// the address has no port, or if it leads to a server without the command SENTINEL.
func (g *group) withPortAdvice(err error) error {
	atSentinel := diagnosis.IsSentinelFailure(err) || errors.Is(err, fault.SilentSentinels)
	if !atSentinel || g.primary.wasNamed() {
		return err
	}
	switch {
	case unknownSentinel.MatchString(redisnode.ReplyText(err)):
		err = fmt.Errorf("%w (that server is not a sentinel; %s)", err, fault.AdviceSentinelPort)
	case g.lacksPort:
		err = fmt.Errorf("%w (the address has no port, which means 6379; %s)", err,
			fault.AdviceSentinelPort)
	default:
		return err
	}
	return advised(err)
}

// unknownSentinel matches the reply of Redis itself to a command for a sentinel.
var unknownSentinel = regexp.MustCompile(`(?i)^ERR unknown command\W+sentinel\b`)

// loginError returns err as the failure of a login with these credentials.
func loginError(err error, login fault.Cause, user, password string) error {
	if hasVariable(user, password) {
		err = fmt.Errorf("%w (%s)", err, fault.AdviceVariable)
	}
	return advised(login.Wrap(err))
}
