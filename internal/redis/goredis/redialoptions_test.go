package goredis

import (
	"context"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/auth"
)

// notCopiedByRedial lists the options of go-redis that redialOptions need not copy.
var notCopiedByRedial = []string{
	// The client's dialer is wrapped, and it applies the TLS settings.
	"Dialer", "TLSConfig",

	// A check has its own timeouts, and is not retried or limited.
	"DialTimeout", "ReadTimeout", "WriteTimeout", "ContextTimeoutEnabled", "MaxRetries",
	"MinRetryBackoff", "MaxRetryBackoff", "DialerRetries", "DialerRetryTimeout",
	"DialerRetryBackoff", "FailingTimeoutSeconds", "Limiter",

	// A check has one short connection.
	"PoolFIFO", "PoolSize", "PoolTimeout", "MaxConcurrentDials", "MinIdleConns", "MaxIdleConns",
	"MaxActiveConns", "ConnMaxIdleTime", "ConnMaxLifetime", "ConnMaxLifetimeJitter",
	"ConnMaxLifetimeReapInterval", "ReadBufferSize", "WriteBufferSize", "PipelineReadBufferSize",
	"PipelineWriteBufferSize", "PipelinePoolSize", "PipelineMinIdleConns", "AutoPipelineOptions",

	// A check uses RESP2, without notifications or a cache.
	"Protocol", "UnstableResp3", "PushNotificationProcessor", "MaintNotificationsConfig",
	"NodeAddress", "CommandMetadata", "ClientSideCache", "ClientSideCacheConfig",
	"ClientSideCacheTrackingMode", "ClientSideCacheable", "ClientSideCacheStrategy",
	"ClientSideCacheRefreshOnInvalidate", "ClientSideCacheCoalesceMisses",
	"ClientSideCacheInvalidationBatchWindow",

	// These only describe the client to the server, or to metrics.
	"DisableIdentity", "DisableIndentity", "IdentitySuffix", "OTelRecorder",
}

// A check that cannot log in sees no move of the address, so a new option needs a decision.
func TestRedialConsidersEveryOptionOfGoRedis(t *testing.T) {
	t.Parallel()
	type provider struct {
		auth.StreamingCredentialsProvider
	}
	original := &redis.Options{
		Network:           "tcp",
		Addr:              "127.0.0.1:1",
		OnConnect:         func(context.Context, *redis.Conn) error { return nil },
		ClientName:        "shop",
		DB:                3,
		Username:          "locks",
		Password:          "secret",
		AuthEmptyPassword: true,

		CredentialsProvider: func() (string, string) { return "", "" },
		CredentialsProviderContext: func(context.Context) (string, string, error) {
			return "", "", nil
		},
		StreamingCredentialsProvider: provider{},
	}
	copied := redialOptions(original, time.Second)
	for field, value := range reflect.ValueOf(copied).Elem().Fields() {
		if field.IsExported() && value.IsZero() && !slices.Contains(notCopiedByRedial, field.Name) {
			t.Errorf("Options.%s is not copied: copy it in redialOptions and set it in this test,"+
				" or list it in notCopiedByRedial", field.Name)
		}
	}
}
