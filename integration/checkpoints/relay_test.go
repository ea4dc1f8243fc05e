package checkpoints

import (
	"context"
	"net"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/quorumlock/quorumlock/internal/testing/relay"
)

// A databaseRelay forwards connections to a server. It counts round trips, and can drop replies.
type databaseRelay struct {
	url        string
	close      func()
	target     atomic.Pointer[server] // of new connections
	trap       atomic.Pointer[trap]
	roundTrips atomic.Int64
}

type trap struct {
	request *regexp.Regexp
	sprung  func()
}

func startRelay(t testing.TB, s server) *databaseRelay {
	r := new(databaseRelay)
	r.target.Store(&s)
	addr, stop := relay.Start(t, r.route)
	context.AfterFunc(t.Context(), stop) // before cleanups that wait for the connections
	r.close = stop
	r.url = strings.NewReplacer("unix(", "tcp(", s.addr, addr).Replace(s.url)
	return r
}

// silenceAt calls sprung at a request that matches the pattern. Its replies then stop.
func (r *databaseRelay) silenceAt(pattern string, sprung func()) {
	r.trap.Store(&trap{regexp.MustCompile("(?is)" + pattern), sprung})
}

func (r *databaseRelay) route(net.Conn) relay.Route {
	target := r.target.Load()
	route := relay.Route{Network: target.network, Addr: target.addr}
	var silent, asked atomic.Bool
	route.Requests = func(request []byte) []byte {
		if trap := r.trap.Load(); trap != nil && trap.request.Match(request) {
			silent.Store(true)
			trap.sprung()
		}
		asked.Store(true)
		return request
	}
	route.Replies = func(reply []byte) []byte {
		if asked.Swap(false) {
			r.roundTrips.Add(1)
		}
		if silent.Load() {
			return nil
		}
		return reply
	}
	return route
}
