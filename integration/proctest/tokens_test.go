//go:build unix

package proctest

import (
	"context"
	"fmt"
	"log/slog"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/internal/testing/release"
	"github.com/quorumlock/quorumlock/redlock"
)

// A released client and a new one take turns with one name, whose counter the new one deletes in
// between. The nodes' clocks are ahead, so no proposal is large enough, and tokens can grow only by
// what the nodes have stored.
func TestReleasedClientsGetLargerTokensAfterCountersAreDeleted(t *testing.T) {
	t.Parallel()
	nodes := redisproc.ForTest(t, 4, redisproc.WithClock())
	s := &turns{T: t, holder: release.Build(t, "testdata/holder/main.go")}
	for _, n := range nodes {
		s.check(n.StepClock(10 * time.Minute))
	}
	s.connect(nodes[:3])
	s.takeOld("at first")
	s.takeNewAndForget()
	s.takeOld("after the deletion")

	s.takeNewAndForget()
	for _, n := range nodes[:3] {
		_, err := n.Do(t.Context(), "SAVE")
		s.check(err)
	}
	s.takeNewAndForget() // the snapshots lack this turn
	for _, n := range nodes[:3] {
		s.check(n.Restart(false))
	}
	s.takeOld("after a restart from a snapshot")

	replaced := redisproc.Nodes{nodes[0], nodes[1], nodes[3]}
	s.connect(replaced, nodes[3].Addr())
	s.takeNewAndForget()
	s.connect(replaced)
	s.check(nodes[0].Kill())
	s.takeOld("after a change of the nodes")
	s.takeNew("order")
}

const turnTTL = 4 * time.Second

// turns has a new client and the program of a released one, and checks the tokens of "order".
type turns struct {
	*testing.T
	holder string
	nodes  redisproc.Nodes
	client *redlock.Client
	last   uint64
	others int // names that were used once
}

// connect replaces the new client, and sets the nodes of both.
func (s *turns) connect(nodes redisproc.Nodes, joining ...string) {
	if s.client != nil {
		_ = s.client.Close()
	}
	client, err := redlock.New(redlock.Config{Addrs: nodes.Addrs(), Joining: joining, TTL: turnTTL,
		NodeTimeout: turnTTL / 4, Logger: slog.New(slog.DiscardHandler)})
	s.check(err)
	s.Cleanup(func() { _ = client.Close() })
	s.nodes = nodes
	s.client = client
}

func (s *turns) takeOld(when string) {
	args := append([]string{"order", turnTTL.String()}, s.nodes.Addrs()...)
	out, err := exec.CommandContext(s.Context(), s.holder, args...).Output()
	s.check(err)
	for line := range strings.FieldsSeq(string(out)) {
		token, err := strconv.ParseUint(line, 10, 64)
		s.check(err)
		s.record("the released client "+when, token)
	}
}

func (s *turns) takeNew(name string) {
	ctx, cancel := context.WithTimeout(s.Context(), 3*time.Minute)
	defer cancel()
	lock, err := s.client.Lock(ctx, name)
	s.check(err)
	_ = lock.Unlock(ctx) // if a node is late, the key expires
	if name == "order" {
		s.record("the new client", lock.Token())
	}
}

// takeNewAndForget takes turns until no node has the counter. A burst of other names shortens the
// time for which the name must be idle. A deletion is not retried, so a late node can need another
// turn.
func (s *turns) takeNewAndForget() {
	const twoGenerations = 2*1024 + 100 // names
	for began := time.Now(); time.Since(began) < 3*time.Minute; {
		s.takeNew("order")
		for range twoGenerations {
			s.others++
			s.takeNew(fmt.Sprint("other ", s.others))
		}
		if !s.hasCounter() {
			return
		}
	}
	s.Fatal("the counter was never deleted")
}

func (s *turns) hasCounter() bool {
	for _, n := range s.nodes {
		exists, err := n.Do(s.Context(), "EXISTS", "ql:h:order")
		s.check(err)
		if exists != int64(0) {
			return true
		}
	}
	return false
}

func (s *turns) record(who string, token uint64) {
	if token <= s.last {
		s.Errorf("%s got the token %d after %d", who, token, s.last)
	}
	s.last = token
}

func (s *turns) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}
