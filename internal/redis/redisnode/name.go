package redisnode

import (
	"slices"
	"strings"
)

// SentinelAddr is the address that go-redis gives a Sentinel client.
const SentinelAddr = "FailoverClient"

// ShortName returns a display name with only the options that say which node it is: the database,
// and the name of a group.
func ShortName(name string) string {
	base, query, _ := strings.Cut(name, "?")
	options := slices.DeleteFunc(strings.Split(query, "&"), func(option string) bool {
		key, _, _ := strings.Cut(option, "=")
		return key != "db" && key != "master_name"
	})
	if len(options) == 0 {
		return base
	}
	return base + "?" + strings.Join(options, "&")
}
