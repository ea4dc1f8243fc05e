package clustertest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/testing/missing"
	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
)

// ttl is so long that a busy machine loses no lock. Tests end the quarantine with Admit.
const ttl = 40 * time.Second

var (
	must       = realclient.Must
	eventually = realclient.Eventually
	connect    = realclient.Connect
	admitted   = realclient.Admitted
	lock       = realclient.Lock
	do         = realclient.Do
)

// Most tests share these clusters. Each test has its own prefix, and so its own slot.
var (
	threePrimaries = &sharedCluster{primaries: 3}
	withReplicas   = &sharedCluster{primaries: 2, replicas: 1}
)

func TestMain(m *testing.M) {
	code := m.Run()
	for _, s := range []*sharedCluster{threePrimaries, withReplicas, withTLS} {
		if s.cluster != nil {
			s.cluster.Close()
		}
	}
	os.Exit(code)
}

// A sharedCluster starts when the first test needs it.
type sharedCluster struct {
	primaries, replicas int
	options             []redisproc.Option

	once    sync.Once
	cluster *redisproc.Cluster
	err     error
}

// slot returns a new slot on the cluster's first primary.
func (s *sharedCluster) slot(t *testing.T) *slot {
	t.Helper()
	redisproc.Require(t)
	s.once.Do(func() {
		s.cluster, s.err = redisproc.StartCluster(context.Background(), s.primaries, s.replicas,
			s.options...)
	})
	if errors.Is(s.err, errors.ErrUnsupported) {
		missing.Skip(t, s.err)
	}
	must(t, s.err)
	return newSlot(t, s.cluster)
}

// A slot is the part of a cluster that belongs to one test.
type slot struct {
	*redisproc.Cluster
	t       *testing.T
	prefix  string
	primary *redisproc.Node
}

func newSlot(t *testing.T, c *redisproc.Cluster) *slot {
	return &slot{Cluster: c, t: t, prefix: c.Prefix(0), primary: c.Nodes[0]}
}

// byAddr returns a configuration with the address of one member.
func (s *slot) byAddr(member int) redlock.Config {
	return realclient.Config(s.prefix, ttl, s.Nodes[member].Addr())
}

// byClient returns a configuration with a ClusterClient that prefers replicas where it may.
func (s *slot) byClient(member int) redlock.Config {
	return realclient.WithCluster(s.t, s.byAddr(member), &redis.ClusterOptions{
		Addrs: []string{s.Nodes[member].Addr()}, ReadOnly: true, ReadTimeout: ttl})
}

// twoClients returns a client of each kind. Neither is given the primary of the slot.
func (s *slot) twoClients() []*redlock.Client {
	s.t.Helper()
	last := len(s.Nodes) - 1
	return []*redlock.Client{admitted(s.t, s.byAddr(last)), connect(s.t, s.byClient(last))}
}

// moving serializes the moves on the shared clusters. Two at once could get the same epoch.
var moving sync.Mutex

// move moves the slot to the second primary, and ends the quarantine there. It uses a new client
// for that, so the test's clients have to notice the move by themselves.
func (s *slot) move() {
	s.t.Helper()
	moving.Lock()
	err := s.MoveSlot(s.t.Context(), s.prefix, s.Nodes[1])
	moving.Unlock()
	must(s.t, err)
	s.primary = s.Nodes[1]
	admitted(s.t, s.byAddr(1)).Close()
}

// subscribers returns how many clients are subscribed to a channel at this very member.
func subscribers(t *testing.T, member *redisproc.Node, channel string) int64 {
	t.Helper()
	reply, err := member.Do(t.Context(), "PUBSUB", "NUMSUB", channel)
	must(t, err)
	return reply.([]any)[1].(int64)
}

// wantRefusal tries a lock until the error matches kind and contains the words. It fails the test
// if the lock is granted.
func wantRefusal(t *testing.T, client *redlock.Client, name string, kind error, words string) {
	t.Helper()
	eventually(t, "a refusal of "+name, func() error {
		_, err := client.TryLock(t.Context(), name)
		if err == nil {
			t.Fatalf("got the lock %s, want %v with %q", name, kind, words)
		}
		if !errors.Is(err, kind) {
			return fmt.Errorf("got %v, want %v", err, kind)
		}
		return contains(err.Error(), words)
	})
}

func contains(text, part string) error {
	if !strings.Contains(text, part) {
		return fmt.Errorf("got %q, want it to contain %q", text, part)
	}
	return nil
}

func unlock(t *testing.T, l *redlock.Lock) {
	t.Helper()
	eventually(t, "release "+l.Name(), func() error { return l.Unlock(t.Context()) })
}

// receive waits for a value.
func receive[T any](t *testing.T, what string, from <-chan T) T {
	t.Helper()
	select {
	case value := <-from:
		return value
	case <-time.After(realclient.Patience):
		t.Fatalf("%s: not within %v", what, realclient.Patience)
		panic("unreachable")
	}
}
