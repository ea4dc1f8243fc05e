package goredis

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// withoutNewConnections runs test for each way in which only new connections can fail, although
// the server has room.
func withoutNewConnections(t *testing.T, connections int, test func(s *pipeServer)) {
	for name, fault := range map[string]func(*pipeServer){
		"refused":        func(s *pipeServer) { s.dialErr = syscall.ECONNREFUSED },
		"timed out":      func(s *pipeServer) { s.dialErr = context.DeadlineExceeded },
		"no DNS":         func(s *pipeServer) { s.dialErr = &net.DNSError{Err: "no such host"} },
		"first password": func(s *pipeServer) { s.refusal = "NOAUTH Authentication required." },
		"new password":   func(s *pipeServer) { s.password = "second" },
	} {
		t.Run(name, func(t *testing.T) {
			withPipeServer(t, connections, func(s *pipeServer) {
				s.locked(func() { fault(s) })
				test(s)
			})
		})
	}
}

func TestOldConnectionsFollowTheAddress(t *testing.T) {
	t.Parallel()
	withPipeServer(t, 3, func(s *pipeServer) {
		s.node.Fresh()
		s.locked(func() { s.name, s.refusal = "next", "LOADING the dataset" })
		s.idle(2 * maxConnectionAge)
		s.wantServer("old")
		s.locked(func() { s.refusal = "" })
		s.idle(2 * renewalRetryDelay)
		s.wantServer("next")
		s.wantOpen(3)
		if !s.node.Fresh() {
			s.t.Error("the new connections were not reported")
		}
	})
}

func TestConnectionsWithoutSuccessorsStayAndWarnOnce(t *testing.T) {
	t.Parallel()
	withoutNewConnections(t, 1, func(s *pipeServer) {
		for _, want := range []bool{true, false} {
			s.idle(2 * maxConnectionAge)
			if err := s.node.TakeConnectErr(); (err != nil) != want {
				s.t.Errorf("got the warning %v, want one: %v", err, want)
			}
		}
	})
}

func TestAClientThatNeverHadThePasswordStaysConnected(t *testing.T) {
	t.Parallel()
	withPipeServer(t, 0, func(s *pipeServer) {
		s.locked(func() { s.refusal = "NOAUTH Authentication required." })
		if _, err := s.call(s.within(pipeTimeout), "name"); !redisnode.HasCode(err, "NOAUTH") {
			s.t.Errorf("got %v, want NOAUTH", err)
		}
		s.wantOpen(1)
		if err := s.node.TakeConnectErr(); err != nil {
			s.t.Errorf("got the warning %v, want none, because no connection works", err)
		}
	})
}

func TestAProbeBesideAnotherDialLearnsOfTheRefusal(t *testing.T) {
	t.Parallel()
	withPipeServer(t, 0, func(s *pipeServer) {
		s.locked(func() { s.password = "second" })
		go s.call(s.within(pipeTimeout), "name")
		time.Sleep(pipeTrip)
		err := s.node.Exec(s.within(pipeTimeout), &redisnode.Batch{})
		if !redisnode.HasCode(err, "WRONGPASS") {
			s.t.Errorf("got %v, want WRONGPASS", err)
		}
	})
}

func TestCallsShareTheLastConnection(t *testing.T) {
	t.Parallel()
	withoutNewConnections(t, 1, func(s *pipeServer) { s.burst(2 * redisnode.MaxBatches) })
}

func TestACallThatLeavesCostsNoConnectionAndLeavesNoReply(t *testing.T) {
	t.Parallel()
	withoutNewConnections(t, 1, func(s *pipeServer) {
		abortedAfter := func(d time.Duration) context.Context {
			a := redisnode.NewAbortable(time.Now().Add(pipeTimeout))
			time.AfterFunc(d, a.Abort)
			return a
		}
		for _, endsAfter := range []func(time.Duration) context.Context{abortedAfter, s.within} {
			for _, d := range []time.Duration{pipeTrip, pipeTimeout} {
				s.freeze(d + pipeTimeout/2)
				began := time.Now()
				if _, err := s.call(endsAfter(d), "echo", "late"); err == nil || time.Since(began) != d {
					s.t.Errorf("got %v after %v, want an error after %v", err, time.Since(began), d)
				}
				time.Sleep(d)
				s.wantServer("old")
			}
		}
	})
}

func TestConnectionsOutlastAStallAndRefusedProbes(t *testing.T) {
	t.Parallel()
	withoutNewConnections(t, 3, func(s *pipeServer) {
		probe := func() {
			for range 5 {
				if s.node.Exec(s.within(pipeTimeout), &redisnode.Batch{}) == nil {
					s.t.Error("a probe succeeded, want an error")
				}
			}
		}
		s.freeze(10 * pipeTimeout)
		probe()
		time.Sleep(10 * pipeTimeout)
		s.locked(func() { s.busy = "BUSY running a script" })
		probe()
		s.locked(func() { s.busy = "" })
		s.burst(3)
		s.wantOpen(3)
	})
}

// Redis is silent at the start of a long script, and then refuses what it has received.
func TestConnectionsInDoubtReturnAfterARefusedPing(t *testing.T) {
	t.Parallel()
	withoutNewConnections(t, 3, func(s *pipeServer) {
		s.locked(func() { s.busy = "BUSY running a script" })
		s.freeze(2 * pipeTimeout)
		_, _ = s.call(s.within(pipeTimeout), "name")
		time.Sleep(5 * pipeTimeout)
		s.locked(func() { s.busy = "" })
		time.Sleep(2 * redisnode.ProbeInterval)
		s.burst(3)
		time.Sleep(maxDoubt)
		s.wantOpen(3)
	})
}

// The engine abandons a request just before its call times out, or long before for a short lock.
func TestDroppedConnectionsFailOnlyOneCall(t *testing.T) {
	t.Parallel()
	const short = 10 * pipeTrip
	for _, after := range []time.Duration{short, pipeTimeout - short, pipeTimeout + short} {
		withPipeServer(t, 5, func(s *pipeServer) {
			s.locked(func() { s.name, s.dropped = "next", s.made })
			sentAt := time.Now()
			go s.call(s.within(pipeTimeout), "name")
			time.Sleep(after)
			if after == short {
				s.node.Overdue(sentAt)
			}
			s.wantServer("next")
			time.Sleep(pipeTimeout)
			s.wantOpen(1)
		})
	}
}

// Under CLIENT PAUSE WRITE, the old primary of a cutover answers pings but no script.
func TestConnectionsThatAnswerBesideAnOverdueCallFollowTheAddress(t *testing.T) {
	t.Parallel()
	withPipeServer(t, 5, func(s *pipeServer) {
		s.locked(func() { s.name = "next" })
		sentAt := time.Now()
		time.Sleep(pipeTimeout)
		s.node.Overdue(sentAt)
		time.Sleep(20 * pipeTrip)
		s.wantServer("next")
	})
}

func TestConnectionsToADistantServerFollowTheAddressToo(t *testing.T) {
	t.Parallel()
	withPipeServer(t, 5, func(s *pipeServer) {
		s.locked(func() { s.name = "next" })
		sentAt := time.Now()
		time.Sleep(3 * pipeTrip) // the call's whole timeout
		s.node.Overdue(sentAt)
		time.Sleep(20 * pipeTrip)
		s.wantServer("next")
	})
}

func TestConnectionsThatAreAsSlowAsAnOverdueCallStay(t *testing.T) {
	t.Parallel()
	withPipeServer(t, 5, func(s *pipeServer) {
		s.locked(func() { s.name = "next" })
		s.freeze(2 * pipeTimeout)
		sentAt := time.Now()
		time.Sleep(pipeTimeout)
		s.node.Overdue(sentAt)
		time.Sleep(2 * pipeTimeout)
		s.wantServer("old")
	})
}

func TestAnOutageOfAllConnectionsLeavesNoWarningAboutNewOnes(t *testing.T) {
	t.Parallel()
	withPipeServer(t, 3, func(s *pipeServer) {
		s.locked(func() { s.dialErr = syscall.EHOSTUNREACH })
		s.freeze(3 * pipeTimeout)
		_, _ = s.call(s.within(pipeTimeout), "name")
		time.Sleep(pipeTimeout)
		s.locked(func() { s.dialErr = nil })
		time.Sleep(2 * pipeTimeout)
		s.wantServer("old")
		if err := s.node.TakeConnectErr(); err != nil {
			s.t.Errorf("got the warning %v, want none", err)
		}
	})
}

func TestSilentConnectionsDelayNoRefusalAndEnd(t *testing.T) {
	t.Parallel()
	withPipeServer(t, 2, func(s *pipeServer) {
		s.locked(func() { s.dialErr, s.dropped = syscall.ECONNREFUSED, s.made })
		_, _ = s.call(s.within(pipeTimeout), "name")
		if _, err := s.call(s.within(pipeTrip), "name"); !errors.Is(err, syscall.ECONNREFUSED) {
			s.t.Errorf("got %v, want the dial's error", err)
		}
		time.Sleep(maxDoubt)
		s.wantOpen(0)
	})
}

func TestOnlyConnectionsInUseAreRenewed(t *testing.T) {
	t.Parallel()
	withPipeServer(t, 10, func(s *pipeServer) {
		for range 3 {
			s.burst(10)
			s.idle(time.Minute)
			s.wantOpen(10)
		}
		s.idle(2 * maxConnectionAge)
		s.wantOpen(2)
	})
}

// atAFullServer runs test for each error that a new connection can get at maxclients.
func atAFullServer(t *testing.T, connections int, test func(s *pipeServer)) {
	for name, err := range map[string]error{
		"reply":            refusalIn([]byte("-ERR max number of clients reached\r\n")),
		"TLS":              handshakeError(io.EOF, new(atomic.Bool)),
		"proxy":            firstReadError(failedConn{}, io.EOF),
		"proxy with TLS":   io.EOF,
		"reset at a write": syscall.ECONNRESET,
	} {
		t.Run(name, func(t *testing.T) {
			withPipeServer(t, connections, func(s *pipeServer) {
				s.locked(func() { s.dialErr = err })
				test(s)
			})
		})
	}
}

// The connections of a burst may be what keeps the server at maxclients.
func TestUnusedConnectionsAreClosedAtAFullServer(t *testing.T) {
	t.Parallel()
	atAFullServer(t, 10, func(s *pipeServer) {
		s.idle(2 * maxConnectionAge)
		s.wantOpen(2)
		s.burst(10)
	})
}

// Closing them would help no other client, and this one might not get them back.
func TestUnusedConnectionsStayUnlessTheServerIsFull(t *testing.T) {
	t.Parallel()
	withoutNewConnections(t, 10, func(s *pipeServer) {
		s.idle(2 * maxConnectionAge)
		s.wantOpen(10)
	})
}

func TestConnectionsInUseStayAtAFullServer(t *testing.T) {
	t.Parallel()
	atAFullServer(t, 10, func(s *pipeServer) {
		for range 30 {
			s.burst(10)
			s.idle(time.Second)
		}
		s.wantOpen(10)
	})
}

func TestNothingFollowsHalfACommand(t *testing.T) {
	t.Parallel()
	near, far := net.Pipe()
	defer far.Close()
	w := &wire{Conn: near}
	go func() { _, _ = far.Read(make([]byte, 2)); w.Interrupt() }()
	_, _ = w.Write([]byte("a command"))
	if err := w.catchUp(time.Now().Add(time.Second)); !errors.Is(err, net.ErrClosed) {
		t.Errorf("got %v, want no further write", err)
	}
}

func TestOnlyRecentDataBesideASlowDialShowsABacklog(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for _, c := range []struct {
		heard, now time.Duration // after the dial began
		want       bool
	}{{ms, 600 * ms, false}, {500 * ms, 600 * ms, true}, {500 * ms, 3100 * ms, false}} {
		began := time.Now()
		d := dialState{heard: lastHeard{origin: began}}
		d.times.add(2*ms, began)
		d.start(began)
		d.heard.elapsed.Store(int64(c.heard))
		if got := d.hasEnough(ordinaryCall, 1, began.Add(c.now)); got != c.want {
			t.Errorf("%+v: a call waits for the dial: %v", c, got)
		}
	}
}

func TestTheHealthyConnectTimeFollowsARouteButNoStall(t *testing.T) {
	t.Parallel()
	const near, far = time.Millisecond, 100 * time.Millisecond
	var times connectTimes
	for period, step := range []struct {
		took      time.Duration
		farIsSlow bool
	}{{near, true}, {3 * time.Second, true}, {near, true}, {far, true}, {far, false}} {
		times.add(step.took, time.Unix(0, 0).Add(time.Duration(period)*maxConnectionAge))
		if got := times.isSlow(far); got != step.farIsSlow {
			t.Errorf("period %d: %v is slow: %v, want %v", period, far, got, step.farIsSlow)
		}
	}
}

// useUpDials leaves the pool without a dial until the next dialInterval.
func (s *pipeServer) useUpDials() {
	for range dialBurst {
		s.node.pool.dialLimit.Allow()
	}
}

// A gateway that closes all connections also fails the dials that are running at that moment.
func TestCallsWaitForTheNextDialAfterASingleFault(t *testing.T) {
	t.Parallel()
	for _, dials := range []int{1, 3} {
		withPipeServer(t, 0, func(s *pipeServer) {
			s.locked(func() { s.password = "second" })
			var calls sync.WaitGroup
			for range dials {
				calls.Go(func() {
					if _, err := s.call(s.within(pipeTimeout), "name"); err == nil {
						s.t.Error("got no error, want that of the wrong password")
					}
				})
			}
			calls.Wait()
			s.locked(func() { s.password = "first" })
			s.useUpDials()
			s.burst(redisnode.MaxBatches)
		})
	}
}

func TestCallsFailAtOnceWhileDialsKeepFailing(t *testing.T) {
	t.Parallel()
	withPipeServer(t, 0, func(s *pipeServer) {
		s.locked(func() { s.dialErr = syscall.ECONNREFUSED })
		for range 2 * dialBurst {
			began := time.Now()
			_, err := s.call(s.within(pipeTimeout), "name")
			if took := time.Since(began); !errors.Is(err, syscall.ECONNREFUSED) || took > 0 {
				s.t.Fatalf("got %v after %v, want the refusal at once", err, took)
			}
		}
	})
}

// The server is at maxclients. If the calls used up the dials meanwhile, they would get the old
// error once the server has room, and has closed their only connection.
func TestCallsThatShareAConnectionLeaveDialsForItsSuccessors(t *testing.T) {
	t.Parallel()
	withPipeServer(t, 1, func(s *pipeServer) {
		s.locked(func() { s.dialErr = syscall.ECONNREFUSED })
		for range 200 {
			s.burst(2)
			time.Sleep(50 * time.Millisecond)
		}
		s.locked(func() { s.dialErr = nil })
		s.node.pool.demoted() // closes the connection
		s.burst(redisnode.MaxBatches)
	})
}
