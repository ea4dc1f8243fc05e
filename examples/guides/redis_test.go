package guides

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/redlock"
)

// These functions are compiled but never run, because their host names do not exist.
var _, _, _, _ = connectThroughSentinel, connectToMember, connectWithTLS, connectWithTokens

func connectThroughSentinel() (*redlock.Client, error) {
	client, err := redlock.New(redlock.Config{Addrs: []string{
		"redis://:sentinel-password@s1:26379/0?addr=s2:26379&addr=s3:26379" +
			"&master_name=mymaster&password=server-password",
	}})
	return client, err
}

func connectToMember() (*redlock.Client, error) {
	client, err := redlock.New(redlock.Config{
		Addrs:  []string{"any-member:6379"},
		Prefix: "{billing}:",
	})
	return client, err
}

func connectWithTLS(roots *x509.CertPool, certificate tls.Certificate) (*redlock.Client, error) {
	client, err := redlock.New(redlock.Config{
		Addrs:     []string{"rediss://:secret@a:6379"},
		TLSConfig: &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{certificate}},
	})
	return client, err
}

func connectWithTokens(
	addr string, roots *x509.CertPool,
	userAndToken func(context.Context) (user, token string, err error),
) (*redlock.Client, error) {
	rdb := redis.NewClient(&redis.Options{
		Addr:                       addr,
		TLSConfig:                  &tls.Config{RootCAs: roots},
		CredentialsProviderContext: userAndToken, // called for each new connection
		ConnMaxLifetime:            time.Minute,  // reconnects with a fresh token
	})
	client, err := redlock.New(redlock.Config{Redis: []redis.UniversalClient{rdb}, Prefix: "shop:"})
	return client, err
}
