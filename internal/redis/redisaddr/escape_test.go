package redisaddr_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/quorumlock/quorumlock/internal/redis/redisaddr"
)

func TestAPasswordBehindAnEscapedSeparatorIsRefusedAndHidden(t *testing.T) {
	t.Parallel()
	for _, addr := range []string{
		"redis://a:1?client_name=app%26password%3Dsecret",
		"redis://a:1?client_name=app?password=secret",
		`redis://a:1?client_name=app\u0026password=secret`,
		"redis://a:1?client_name=app%2526pwd%253Dsecret",
		"unix:///run/redis.sock%3Fpassword%3Dsecret",
		"redis%3A%2F%2F%3Asecret%40a%3A1",
	} {
		err, name := redisaddr.Check(addr), redisaddr.Name(addr)
		if err == nil || strings.Contains(fmt.Sprint(err, name), "secret") {
			t.Errorf("%s: got %v and the name %s, want an error and no password", addr, err, name)
		}
	}
}

func TestAServersAddressWithAnHTMLAmpersandWorksWithAWarning(t *testing.T) {
	t.Parallel()
	got := fmt.Sprint(redisaddr.Warnings("redis://a:1?protocol=3&amp;db=2"))
	if !strings.Contains(got, "&amp;") {
		t.Errorf("got %s, want a warning about &amp;", got)
	}
}
