package quorum_test

import (
	"crypto/tls"
	"net"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/embedded"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

// withTLS starts a server that wants TLS, and returns its address.
func withTLS(t *testing.T) string {
	t.Helper()
	web := httptest.NewUnstartedServer(nil)
	web.StartTLS() // for its certificate
	t.Cleanup(web.Close)
	l, err := tls.Listen("tcp4", "127.0.0.1:0", &tls.Config{Certificates: web.TLS.Certificates})
	if err != nil {
		t.Fatal(err)
	}
	serve(t, l, politely("+OK\r\n"))
	return l.Addr().String()
}

// TestAnAddressWithTheWrongSchemeSaysWhichIsRight: otherwise all that one sees is silence, or EOF.
func TestAnAddressWithTheWrongSchemeSaysWhichIsRight(t *testing.T) {
	t.Parallel()
	const wantsTLS, wantsNone = "its address begins with rediss://", "its address begins with redis://"
	secure := withTLS(t)
	alert := liar(t, func(conn net.Conn) {
		conn.Read(make([]byte, 1))
		conn.Write([]byte{21, 3, 3, 0, 2, 2, 70}) // as some servers refuse what is no TLS
	})
	for _, c := range []struct{ server, addr, says string }{
		{"a server with TLS", "redis://" + secure, wantsTLS},
		{"a server with TLS, and no scheme", secure, wantsTLS},
		{"a server that sends an alert", "redis://" + alert, wantsTLS},
		{"a real node without TLS", "rediss://" + redisproc.ForTest(t, 1).Addrs()[0], wantsNone},
		{"a node in this process without TLS", "rediss://" + embedded.ForTest(t, 1).Addrs()[0], wantsNone},
		{"a server that answers no TLS", "rediss://" + liar(t, says("-ERR unknown command\r\n")), wantsNone},
	} {
		t.Run(c.server, func(t *testing.T) {
			t.Parallel()
			node, err := redisnode.DialWithin(c.addr, 3*time.Second, time.Second)
			if err != nil {
				t.Fatal(err)
			}
			defer node.Close()
			if _, err := node.Describe(t.Context()); err == nil || !strings.Contains(err.Error(), c.says) {
				t.Errorf("%s: got %v, want %q", c.addr, err, c.says)
			}
		})
	}
}
