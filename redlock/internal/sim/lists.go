package sim

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/sealed"
	"github.com/quorumlock/quorumlock/internal/sealed/wiring"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/seeded"
	"github.com/quorumlock/quorumlock/redlock"
)

// rollouts are the lists of nodes that a service has in turn. Each letter is a node, and a
// lower-case one is joining. The lists are equal, or follow a plan of docs/changing-nodes.md.
var rollouts = [][3]string{
	{"ABC", "ABd", "ABD"},
	{"ABC", "CAB", "BCA"},
	{"A", "ABc", "ABC"},
	{"ABC", "ABCDe", "ABCDE"},
	{"ABCDE", "EDCBA", "ABCDE"},
}

// recordExpiry is how long after its last client a list is no longer recorded.
const recordExpiry = 31 * time.Second

// A service deploys its lists of nodes, while its replicas are cut off and return. Only the
// goroutine of RunLists uses it.
type service struct {
	rand       *rand.Rand
	trace      *seeded.Trace
	nodes      map[rune]*fakenode.Node
	started    int
	replicas   []*replica
	stranded   []*replica // cut off during a deploy, which therefore could not stop them
	violations []string
}

// A replica is a client of a service.
type replica struct {
	*redlock.Client
	name  string
	links map[rune]*fakenode.Link
}

// RunLists runs the deploys of a seed in the caller's bubble, and returns the violations. No
// replica that the deploys know of may ever be refused for its list of nodes.
func RunLists(seed uint64, trace *seeded.Trace) []string {
	s := &service{rand: rand.New(rand.NewPCG(seed, scenarioStream)), trace: trace,
		nodes: make(map[rune]*fakenode.Node)}
	for _, letter := range "ABCDE" {
		s.nodes[letter] = fakenode.New(fmt.Sprintf("%c:6379", unicode.ToLower(letter)))
		s.nodes[letter].OnExecuted(trace.Command)
	}
	lists := rollouts[seed%uint64(len(rollouts))]
	s.replicas = []*replica{s.start(lists[0]), s.start(lists[0])}
	s.disturb(lists[0])
	for _, list := range lists[1:] {
		s.deploy(list, lists[2])
		s.disturb(list)
	}
	for _, r := range s.stranded {
		s.cut(r, "")
		s.watch(upTo(s.rand, 15*time.Second))
	}
	s.watch(recordExpiry)
	s.deploy(lists[2], lists[2])
	s.finish()
	return s.violations
}

// start starts a replica with this list.
func (s *service) start(list string) *replica {
	s.started++
	r := &replica{name: fmt.Sprintf("r%d-%s", s.started, list), links: make(map[rune]*fakenode.Link)}
	// The trace would take the log of a stranded replica, which is rightly refused, for a violation.
	cfg := redlock.Config{Identity: r.name, Logger: slog.New(slog.DiscardHandler)}
	var nodes []redisnode.Node
	for _, letter := range list {
		link := s.nodes[unicode.ToUpper(letter)].Link()
		link.Faults().DelayReplies(fakenode.Fixed(upTo(s.rand, 5*time.Millisecond)))
		if unicode.IsLower(letter) {
			cfg.Joining = append(cfg.Joining, link.Name())
		}
		r.links[unicode.ToUpper(letter)] = link
		nodes = append(nodes, link)
	}
	client, err := redlock.New(wiring.On(cfg, fakenode.Connected(nodes), clock.System{}))
	if err != nil {
		panic(err) // rollouts has an invalid list
	}
	r.Client = client
	s.trace.Printf(r.name, "starts")
	return r
}

// cut cuts a replica off from these nodes, and from no others.
func (s *service) cut(r *replica, nodes string) {
	s.trace.Printf(r.name, "is cut off from %q", nodes)
	for letter, link := range r.links {
		link.Faults().Partition(strings.ContainsRune(nodes, letter))
	}
}

// disturb cuts one replica off from some nodes for a while. Meanwhile a node may restart empty.
func (s *service) disturb(list string) {
	s.watch(upTo(s.rand, 15*time.Second))
	r := pick(s.rand, s.replicas...)
	s.cut(r, pick(s.rand, "A", "C", "AB", "BC", "ABD", "ABCDE"))
	s.watch(upTo(s.rand, 50*time.Second))
	if s.rand.IntN(3) == 0 {
		letter := unicode.ToUpper(pick(s.rand, []rune(list)...))
		s.trace.Printf(string(letter), "restarts empty")
		s.nodes[letter].RestartEmpty()
	}
	s.watch(upTo(s.rand, 10*time.Second))
	s.cut(r, "")
	s.watch(recordExpiry + 10*time.Second) // see "Without a plan" in docs/changing-nodes.md
}

// deploy replaces the replicas one by one. The first may be cut off instead of stopped: from all
// nodes, or from those that the last list keeps.
func (s *service) deploy(list, last string) {
	for i, old := range slices.Clone(s.replicas) {
		s.replicas = append(s.replicas, s.start(list))
		s.watch(upTo(s.rand, 8*time.Second))
		s.replicas = s.replicas[1:]
		if i == 0 && s.rand.IntN(4) > 0 {
			s.cut(old, pick(s.rand, last, last, "ABCDE"))
			s.stranded = append(s.stranded, old)
		} else {
			_ = old.Close()
		}
	}
}

// watch lets time pass, and checks each half second that no replica is refused.
func (s *service) watch(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end) && s.violations == nil; {
		time.Sleep(time.Second / 2)
		for _, r := range s.replicas {
			if err := sealed.Open(r.Client).Lists().Refusal(); err != nil {
				s.violation("%s is refused: %v", r.name, err)
			}
		}
	}
}

// finish checks that each replica gets a lock, and closes all clients.
func (s *service) finish() {
	for _, r := range s.replicas {
		err := r.Do(context.Background(), "k", func(context.Context, *redlock.Lock) error { return nil },
			redlock.WithMaxWait(time.Second))
		if err != nil {
			s.violation("at the end, %s gets no lock: %v", r.name, err)
		}
	}
	for _, r := range slices.Concat(s.replicas, s.stranded) {
		_ = r.Close()
	}
	time.Sleep(time.Minute) // requests that a partition has swallowed time out
}

func (s *service) violation(format string, args ...any) {
	s.trace.Printf("checker", format, args...)
	s.violations = append(s.violations, fmt.Sprintf(format, args...))
}
