// Package relay forwards connections to a server, so that a test can redirect, watch, change or
// drop their traffic.
package relay

import (
	"context"
	"net"
	"testing"
)

// A Route says where one connection leads, and what happens to its traffic.
type Route struct {
	Network, Addr string // of the server, as for net.Dial

	// Requests and Replies get the data of each read, and return what to pass on. They may be nil.
	Requests, Replies func([]byte) []byte
}

// Start serves a free port of 127.0.0.1 with Serve, and returns its address.
func Start(tb testing.TB, route func(client net.Conn) Route) (addr string, stop func()) {
	tb.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		tb.Fatal(err)
	}
	return l.Addr().String(), Serve(tb, l, route)
}

// Serve forwards the connections of l in the background. Each calls route in its own goroutine.
// stop, or the end of the test, closes l and all connections.
func Serve(tb testing.TB, l net.Listener, route func(client net.Conn) Route) (stop func()) {
	ctx, stop := context.WithCancel(context.Background())
	tb.Cleanup(stop)
	go Run(ctx, l, route)
	return stop
}

// Run is Serve for a program that is no test. It blocks until ctx ends, which closes l and all
// connections.
func Run(ctx context.Context, l net.Listener, route func(client net.Conn) Route) {
	context.AfterFunc(ctx, func() { l.Close() })
	for client, err := l.Accept(); err == nil; client, err = l.Accept() {
		context.AfterFunc(ctx, func() { client.Close() })
		go func() { route(client).forward(client) }()
	}
}

func (r Route) forward(client net.Conn) {
	server, err := net.Dial(r.Network, r.Addr)
	if err != nil {
		client.Close()
		return
	}
	go pipe(client, server, r.Requests)
	pipe(server, client, r.Replies)
}

// pipe copies data through a filter. When from ends, it closes to.
func pipe(from, to net.Conn, filter func([]byte) []byte) {
	defer to.Close()
	buffer := make([]byte, 1<<16)
	for n, err := from.Read(buffer); err == nil; n, err = from.Read(buffer) {
		data := buffer[:n]
		if filter != nil {
			data = filter(data)
		}
		_, _ = to.Write(data) // if to has ended, the other pipe closes from
	}
}
