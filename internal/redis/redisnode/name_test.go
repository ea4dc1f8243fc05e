package redisnode_test

import (
	"testing"

	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

func TestAShortNameKeepsWhatIdentifiesTheNode(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{
		"a:1":                          "a:1",
		"redis://a:1/3?pool_size=7":    "redis://a:1/3",
		"unix:///a?client_name=x&db=3": "unix:///a?db=3",
		"redis://a:1?addr=b%3A1&db=3&master_name=m": "redis://a:1?db=3&master_name=m",
	} {
		if got := redisnode.ShortName(name); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}
