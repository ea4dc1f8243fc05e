package redlock

import (
	"fmt"
	"reflect"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/quorum"
)

// adoptRedis validates Redis, and copies its entries to Clients and Clusters. The rest of the
// package reads only those two.
func (cfg *Config) adoptRedis(reject func(string, ...any)) {
	for i, n := range []int{len(cfg.Addrs), len(cfg.Clients), len(cfg.Clusters)} {
		if n > 0 {
			field := []string{"Addrs", "Clients", "Clusters"}[i]
			reject("Redis and %s: both are set; use one of them", field)
		}
	}
	if len(cfg.Redis) > quorum.MaxNodes {
		reject("Redis: %d nodes, at most %d", len(cfg.Redis), quorum.MaxNodes)
		return
	}
	for i, entry := range cfg.Redis {
		if problem := checkRedisEntry(entry, cfg.Prefix); problem != "" {
			reject("Redis[%d]: %s", i, problem)
			cfg.Redis[i] = nil // later entries are not compared with it
			continue
		}
		for j, earlier := range cfg.Redis[:i] {
			if duplicate := describeDuplicateEntry(earlier, entry); duplicate != "" {
				reject("Redis[%d] and Redis[%d]: the same %s; it would vote twice, so remove one",
					j, i, duplicate)
				break
			}
		}
		switch client := entry.(type) {
		case *redis.Client:
			cfg.Clients = append(cfg.Clients, client)
		case *redis.ClusterClient:
			cfg.Clusters = append(cfg.Clusters, client)
		}
	}
}

// checkRedisEntry says why an entry of Config.Redis cannot be a node, or returns "".
func checkRedisEntry(entry redis.UniversalClient, prefix string) string {
	const create = "; pass a client from redis.NewClient or redis.NewUniversalClient"
	switch entry.(type) {
	case nil:
		return "nil" + create
	case *redis.Client, *redis.ClusterClient:
	case *redis.Ring:
		return "a Ring moves keys when a shard fails, so two clients could hold one lock;" +
			" pass a *redis.Client for one of its shards"
	default:
		return fmt.Sprintf("a %T hides which server answers; pass the *redis.Client or"+
			" *redis.ClusterClient inside it, and add any instrumentation with AddHook", entry)
	}
	_, isCluster := entry.(*redis.ClusterClient)
	switch pointer := reflect.ValueOf(entry); {
	case pointer.IsNil():
		return fmt.Sprintf("a nil %T%s", entry, create)
	case pointer.Elem().IsZero():
		return fmt.Sprintf("an empty %T%s", entry, create)
	case isCluster && !redisnode.HasHashTag(prefix):
		return fmt.Sprintf("a *redis.ClusterClient, even one for Sentinel, needs a hash tag in"+
			" Prefix %s%s; set Prefix: %q", safetext.Quoted(prefix), redisnode.EmptyTagNote(prefix),
			redisnode.SuggestPrefix(prefix))
	}
	return ""
}

// describeDuplicateEntry is describeDuplicate for two valid entries of Redis. a may be nil.
func describeDuplicateEntry(a, b redis.UniversalClient) string {
	switch b := b.(type) {
	case *redis.Client:
		a, _ := a.(*redis.Client)
		return describeDuplicate(a, b)
	case *redis.ClusterClient:
		if a, _ := a.(*redis.ClusterClient); a == b {
			return "client twice"
		}
	}
	return ""
}
