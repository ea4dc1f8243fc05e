package guides

import (
	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/redlock"
)

// connectThroughSentinel is compiled but never run, because its host names do not exist.
func connectThroughSentinel() (*redlock.Client, error) {
	client, err := redlock.New(redlock.Config{Clients: []*redis.Client{
		redis.NewFailoverClient(&redis.FailoverOptions{
			MasterName:    "mymaster",
			SentinelAddrs: []string{"s1:26379", "s2:26379", "s3:26379"},
		}),
	}})
	return client, err
}

var _ = connectThroughSentinel
