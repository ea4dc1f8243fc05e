package servertest

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/quorumlock/quorumlock/redlock"
)

// textsAboutSocket returns what a Client reports about a user's client whose socket is missing.
func textsAboutSocket(t *testing.T, path string) string {
	own := redis.NewClient(&redis.Options{
		Network: "unix", Addr: path, MaxRetries: -1, DialerRetries: 1,
		Dialer: func(_ context.Context, network, addr string) (net.Conn, error) {
			return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ENOENT,
				Addr: &net.UnixAddr{Net: network, Name: addr}}
		},
		MaintNotificationsConfig: &maintnotifications.Config{
			EndpointType: maintnotifications.EndpointTypeNone, // no DNS lookup
		},
	})
	defer own.Close()
	client, err := redlock.New(redlock.Config{Redis: []redis.UniversalClient{own},
		Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	_, err = client.TryLock(t.Context(), "report")
	return fmt.Sprint(err, client, client.Nodes(t.Context()))
}

func TestTheSocketOfAnOwnClientIsShownUnlessItHasAPassword(t *testing.T) {
	t.Parallel()
	for _, path := range []string{"unix://:secret@/r.sock", "unix://secret@/r.sock",
		"app:secret@/r.sock", "/r.sock?password=secret", "/r.sock,password=secret"} {
		if got := textsAboutSocket(t, path); strings.Contains(got, "secret") {
			t.Errorf("%s: got %s, want no password", path, got)
		}
	}
	for _, path := range []string{"/run/redis@1.sock", "@redis", "/a b/c=1,d=2/redis:1"} {
		if got := textsAboutSocket(t, path); !strings.Contains(got, "("+path+")") {
			t.Errorf("got %s, want the path %s", got, path)
		}
	}
}
