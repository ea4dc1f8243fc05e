package guides

import (
	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/redlock"
)

// These functions are compiled but never run, because their host names do not exist.
var _, _, _ = connectToThree, connectThroughSentinel, connectToMember

func connectToThree() (*redlock.Client, error) {
	client, err := redlock.New(redlock.Config{
		Addrs: []string{
			"redis://:secret@a:6379", "redis://:secret@b:6379", "redis://:secret@c:6379",
		},
		Prefix: "shop:",
	})
	return client, err
}

func connectThroughSentinel() (*redlock.Client, error) {
	client, err := redlock.New(redlock.Config{Redis: []redis.UniversalClient{
		redis.NewFailoverClient(&redis.FailoverOptions{
			MasterName:    "mymaster",
			SentinelAddrs: []string{"s1:26379", "s2:26379", "s3:26379"},
		}),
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
