package guides

import (
	"crypto/tls"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/redlock"
)

// These functions are compiled but never run, because their host names do not exist.
var _, _ = connectToMember, connectWithClusterClient

func connectToMember() (*redlock.Client, error) {
	client, err := redlock.New(redlock.Config{
		Addrs:  []string{"any-member:6379"},
		Prefix: "{billing}:",
	})
	return client, err
}

func connectWithClusterClient(tlsConfig *tls.Config) (*redlock.Client, error) {
	cluster := redis.NewClusterClient(&redis.ClusterOptions{
		Addrs:     []string{"m1:6379", "m2:6379", "m3:6379"},
		TLSConfig: tlsConfig,
	})
	client, err := redlock.New(redlock.Config{
		Clusters: []*redis.ClusterClient{cluster},
		Prefix:   "{billing}:",
	})
	return client, err
}
