package rediscluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
)

const (
	// shortTTL keeps quarantines short. A busy machine may lose such a lock, so scenes that need a
	// lock to stay held use longTTL.
	shortTTL = 4 * time.Second
	longTTL  = 12 * time.Second

	// These are from internal/nodes/guard/dataset/replicaset.go.
	replicaGrace   = 10 * time.Second // a primary votes so long without a majority of its servers
	promotionDelay = 13 * time.Second // the extra quarantine of a node with Redis replicas
)

var (
	must       = realclient.Must
	eventually = realclient.Eventually
	connect    = realclient.Connect
	admitted   = realclient.Admitted
	lock       = realclient.Lock
	do         = realclient.Do
)

// A scene is a cluster and a prefix, whose slot starts on the first primary.
type scene struct {
	*redisproc.Cluster
	t      *testing.T
	ctx    context.Context
	prefix string
}

func newScene(t *testing.T, primaries, replicas int, opts ...redisproc.Option) *scene {
	t.Helper()
	c := redisproc.ClusterForTest(t, primaries, replicas, opts...)
	return &scene{Cluster: c, t: t, ctx: t.Context(), prefix: c.Prefix(0)}
}

// otherSlot returns a scene on the same cluster, with a new slot that starts on this primary.
func (s *scene) otherSlot(primary int) *scene {
	return &scene{Cluster: s.Cluster, t: s.t, ctx: s.ctx, prefix: s.Prefix(primary)}
}

// byAddr returns a configuration with the address of one member.
func (s *scene) byAddr(member *redisproc.Node, ttl time.Duration) redlock.Config {
	return realclient.Config(s.prefix, ttl, member.Addr())
}

// byClient returns a configuration with a ClusterClient that has go-redis' defaults.
func (s *scene) byClient(ttl time.Duration) redlock.Config {
	return realclient.WithCluster(s.t, realclient.Config(s.prefix, ttl),
		&redis.ClusterOptions{Addrs: s.Addrs()})
}

// pinned returns a configuration for a client that believes that one member has all slots, like a
// client on that member's side of a partition.
func (s *scene) pinned(member *redisproc.Node, ttl time.Duration) redlock.Config {
	slots := []redis.ClusterSlot{{End: 16383, Nodes: []redis.ClusterNode{{Addr: member.Addr()}}}}
	return realclient.WithCluster(s.t, realclient.Config(s.prefix, ttl), &redis.ClusterOptions{
		ClusterSlots: func(context.Context) ([]redis.ClusterSlot, error) { return slots, nil }})
}

// startLoad starts three replicas of a service. One has the address of the slot's primary, one has
// that of the last member, and one has a ClusterClient.
func (s *scene) startLoad() *load {
	s.t.Helper()
	return startLoad(s.t, s.byAddr(s.primary(), shortTTL),
		s.byAddr(s.Nodes[len(s.Nodes)-1], shortTTL), s.byClient(shortTTL))
}

func (s *scene) primary() *redisproc.Node {
	s.t.Helper()
	primary, err := s.Primary(s.ctx, s.prefix)
	must(s.t, err)
	return primary
}

// admission changes whenever a quarantine starts.
func (s *scene) admission() string {
	s.t.Helper()
	return realclient.Admission(s.t, s.primary(), s.prefix)
}

// awaitServers waits until the restart guard has recorded this number of servers for the slot, and
// the primary's replicas have that record.
func (s *scene) awaitServers(want int) {
	s.t.Helper()
	primary := s.primary()
	eventually(s.t, "the recorded number of servers", func() error {
		_, got, _ := strings.Cut(do(s.t, primary, "HGET", s.prefix+keyspace.Node, "servers"), " ")
		return realclient.Equal(got, fmt.Sprint(want))
	})
	replicas, err := s.Replicas(s.ctx, primary)
	must(s.t, err)
	written := s.offset(primary)
	for _, replica := range replicas {
		eventually(s.t, "a replica has the record", func() error {
			return realclient.Equal(min(s.offset(replica), written), written)
		})
	}
}

// offset returns how much of the replication stream a server has.
func (s *scene) offset(server *redisproc.Node) (offset int64) {
	_, text, _ := strings.Cut(do(s.t, server, "INFO", "replication"), "master_repl_offset:")
	_, err := fmt.Sscan(text, &offset)
	must(s.t, err)
	return offset
}

// awaitRefusal waits until the client gets no quorum, with these words in the error.
func awaitRefusal(t *testing.T, client *redlock.Client, words string) {
	t.Helper()
	eventually(t, "a refusal with "+words, func() error {
		err := client.TryDo(t.Context(), "probe",
			func(context.Context, *redlock.Lock) error { return nil })
		if errors.Is(err, redlock.ErrNoQuorum) && strings.Contains(err.Error(), words) {
			return nil
		}
		return fmt.Errorf("got %v, want ErrNoQuorum with %q", err, words)
	})
}

// A contest is the result of a rival's attempts to get a lock that was held before a fault.
type contest struct{ twoHolders, tokenFell bool }

// contend tries the lock that held has or had, until the rival gets it.
func contend(t *testing.T, rival *redlock.Client, held *redlock.Lock) (c contest) {
	t.Helper()
	eventually(t, "the rival gets the lock", func() error {
		won, err := rival.TryLock(t.Context(), held.Name())
		if err == nil {
			c = contest{twoHolders: held.Remaining() > 0, tokenFell: won.Token() <= held.Token()}
		}
		return err
	})
	return c
}

func (c contest) wantSafe(t *testing.T, what string) {
	t.Helper()
	if c != (contest{}) {
		t.Errorf("%s: got %+v, want neither", what, c)
	}
}

// wantTwoHolders is the result of a control, for repeat.
func (c contest) wantTwoHolders() error {
	if !c.twoHolders {
		return errors.New("the scene did no harm")
	}
	return nil
}

// repeat plays a scene until it returns nil, at most three times. A scene returns an error if it
// misses an outcome that a stalled machine can prevent, such as a lock that stays held. It reports
// a violation of safety through t, which ends the repetitions.
func repeat(t *testing.T, play func(t *testing.T) error) {
	t.Helper()
	var errs []error
	for range 3 {
		var err error
		if !t.Run("round", func(t *testing.T) { err = play(t) }) || err == nil {
			return
		}
		t.Log(err)
		errs = append(errs, err)
	}
	t.Error(errors.Join(errs...))
}

// staysHeld waits for d. It returns an error as soon as the lock ends.
func staysHeld(held *redlock.Lock, d time.Duration) error {
	select {
	case <-held.Context().Done():
	case <-time.After(d):
	}
	return context.Cause(held.Context())
}
