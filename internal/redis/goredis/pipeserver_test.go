package goredis

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// A pipeServer answers on connections in memory, so that a pool can run in virtual time. It knows
// AUTH, PING, ECHO, and NAME, which returns the name that it had when the connection was made.
type pipeServer struct {
	t    *testing.T
	node *RedisNode

	mu          sync.Mutex // guards the fields below
	name        string
	dialErr     error
	refusal     string // the error reply to all commands on new connections
	busy        string // the same on all connections
	password    string
	frozenUntil time.Time
	dropped     int // so many of the first connections are silent
	made, open  int
}

const (
	pipeTimeout = time.Second
	pipeTrip    = time.Millisecond
)

// withPipeServer runs test with a node that has the given number of idle connections.
func withPipeServer(t *testing.T, connections int, test func(s *pipeServer)) {
	synctest.Test(t, func(t *testing.T) {
		s := &pipeServer{t: t, name: "old", password: "first"}
		d, name, err := newNodeDialer("redis://:first@127.0.0.1:1", nil, pipeTimeout, pipeTimeout)
		if err != nil {
			t.Fatal(err)
		}
		d.options.Dialer = s.dial
		s.node = d.node(name, d.options.Addr)
		defer func() {
			s.node.Close()
			s.wantOpen(0)
			time.Sleep(time.Minute) // let the goroutines of go-redis exit
		}()
		s.burst(connections)
		s.wantOpen(connections)
		test(s)
	})
}

func (s *pipeServer) locked(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *pipeServer) freeze(d time.Duration) {
	s.locked(func() { s.frozenUntil = time.Now().Add(d) })
}

func (s *pipeServer) dial(context.Context, string, string) (net.Conn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.dialErr != nil {
		return nil, s.dialErr
	}
	near, far := net.Pipe()
	s.made++
	s.open++
	go s.serve(far, s.made, s.name, s.refusal)
	return near, nil
}

func (s *pipeServer) serve(conn net.Conn, number int, name, refusal string) {
	replies := make(chan string, 16)
	defer close(replies)
	defer s.locked(func() { s.open-- })
	go s.write(conn, replies)
	for r := bufio.NewReader(conn); ; {
		var n int
		if _, err := fmt.Fscanf(r, "*%d\n", &n); err != nil {
			return
		}
		words := make([]string, n)
		for i := range words {
			_, _ = fmt.Fscanf(r, "$%d\n%s\n", &n, &words[i])
		}
		s.locked(func() {
			if number > s.dropped {
				replies <- s.reply(words, name, refusal)
			}
		})
	}
}

func (s *pipeServer) reply(words []string, name, refusal string) string {
	text := words[len(words)-1]
	switch {
	case words[0] == "hello":
		return "-ERR unknown command"
	case words[0] == "auth" && text != s.password:
		return "-WRONGPASS invalid password"
	case words[0] != "auth" && refusal+s.busy != "":
		return "-" + refusal + s.busy
	case words[0] == "name":
		text = name
	}
	return fmt.Sprintf("$%d\r\n%s", len(text), text)
}

// write sends each reply in two parts. A freeze falls between them.
func (s *pipeServer) write(conn net.Conn, replies <-chan string) {
	for reply := range replies {
		var wait time.Duration
		s.locked(func() { wait = max(time.Until(s.frozenUntil), pipeTrip) })
		fmt.Fprint(conn, reply[:len(reply)/2])
		time.Sleep(wait)
		fmt.Fprint(conn, reply[len(reply)/2:], "\r\n")
	}
}

func (s *pipeServer) within(d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(s.t.Context(), d)
	s.t.Cleanup(cancel)
	return ctx
}

func (s *pipeServer) call(ctx context.Context, command ...any) (reply string, err error) {
	err = s.node.withConnection(ctx, ordinaryCall, func(ctx context.Context, c *connection) error {
		reply, err = c.client.Do(ctx, command...).Text()
		return err
	})
	return reply, err
}

func (s *pipeServer) wantServer(want string) {
	s.t.Helper()
	if got, err := s.call(s.within(pipeTimeout), "name"); got != want {
		s.t.Errorf("got %q and %v, want a reply from server %q", got, err, want)
	}
}

func (s *pipeServer) burst(calls int) {
	var all sync.WaitGroup
	for range calls {
		all.Go(func() { s.wantServer("old") })
	}
	all.Wait()
}

// idle makes a call every few seconds, as the health check does.
func (s *pipeServer) idle(d time.Duration) {
	s.t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(5 * time.Second) {
		if _, err := s.call(s.within(pipeTimeout), "name"); err != nil {
			s.t.Fatalf("got %v, want no failed call", err)
		}
	}
}

func (s *pipeServer) wantOpen(want int) {
	s.t.Helper()
	time.Sleep(20 * pipeTrip)
	var got int
	s.locked(func() { got = s.open })
	if got != want {
		s.t.Errorf("%d connections are open, want %d", got, want)
	}
}
