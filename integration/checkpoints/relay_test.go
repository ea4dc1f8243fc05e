package checkpoints

import (
	"context"
	"net"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
)

// A relay forwards connections to a server. It counts round trips, and can drop replies.
type relay struct {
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

func startRelay(t testing.TB, s server) *relay {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	context.AfterFunc(ctx, func() { _ = listener.Close() })
	r := &relay{close: cancel,
		url: strings.NewReplacer("unix(", "tcp(", s.addr, listener.Addr().String()).Replace(s.url)}
	r.target.Store(&s)
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go r.forward(ctx, client)
		}
	}()
	return r
}

// silenceAt calls sprung at a request that matches the pattern. Its replies then stop.
func (r *relay) silenceAt(pattern string, sprung func()) {
	r.trap.Store(&trap{regexp.MustCompile("(?is)" + pattern), sprung})
}

func (r *relay) forward(ctx context.Context, client net.Conn) {
	defer client.Close()
	defer context.AfterFunc(ctx, func() { _ = client.Close() })()
	target := r.target.Load()
	db, err := net.Dial(target.network, target.addr)
	if err != nil {
		return
	}
	var silent, asked atomic.Bool
	go pipe(client, db, func(request []byte) bool {
		if trap := r.trap.Load(); trap != nil && trap.request.Match(request) {
			silent.Store(true)
			trap.sprung()
		}
		asked.Store(true)
		return true
	})
	pipe(db, client, func([]byte) bool {
		if asked.Swap(false) {
			r.roundTrips.Add(1)
		}
		return !silent.Load()
	})
}

// pipe copies the data that pass accepts. When from ends, it closes to.
func pipe(from, to net.Conn, pass func([]byte) bool) {
	defer to.Close()
	for buffer := make([]byte, 1<<16); ; {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		if pass(buffer[:n]) {
			_, _ = to.Write(buffer[:n])
		}
	}
}
