package search

import (
	"runtime"
	"strconv"
	"strings"
	"testing"
	"testing/cryptotest"
	"time"

	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

// A Stage has the nodes of a scene and the hosts of its clients, and plays their faults. README.md
// lists those inputs.
type Stage struct {
	Nodes []*fakenode.Node

	t         *testing.T
	snapshots []*fakenode.Snapshot // by node
	hosts     map[string]*Host
}

// NewStage starts the nodes with the given letters. They have long been admitted, so they vote.
//
// A scene must replay exactly. So it gets one processor, and fixed random bytes for the owner
// tokens, which break ties. Both affect the whole process, so the test must not be parallel.
func NewStage(t *testing.T, letters string) *Stage {
	cryptotest.SetGlobalRandom(t, 1)
	processors := runtime.GOMAXPROCS(1)
	t.Cleanup(func() { runtime.GOMAXPROCS(processors) })
	s := &Stage{t: t, hosts: map[string]*Host{}}
	t.Cleanup(func() { time.Sleep(time.Minute) }) // for requests that outlast their closed client
	since := strconv.FormatInt(time.Now().Add(-24*time.Hour).UnixMicro(), 10)
	for _, letter := range letters {
		node := fakenode.New(string(letter) + ":6379")
		node.SetHash(keyspace.Node, map[string]string{"id": node.ReplicationID(), "since": since,
			"from": since, "max": "0", "floor": since}, 0)
		s.Nodes = append(s.Nodes, node)
		s.snapshots = append(s.snapshots, node.Snapshot())
	}
	return s
}

// Moment is added to a scene's waits, so that none ends together with a client's timer.
const Moment = 7919 * time.Nanosecond

// Wait lets the waits at the start of an input pass, such as "+2s", and returns the other words.
func Wait(words []string) []string {
	time.Sleep(Moment)
	for words[0][0] == '+' {
		time.Sleep(Duration(words))
		words = words[1:]
	}
	return words
}

// Fault plays an input and returns true, if the input is a fault.
func (s *Stage) Fault(words []string) bool {
	name, possessive := strings.CutSuffix(words[0], "'s")
	switch {
	case possessive && words[1] == "clock":
		s.Host(name).ahead.Add(int64(Duration(words)))
	case possessive:
		for _, letter := range words[3] {
			s.Host(name).wires[letter-'A'].disturb(words[1], words[4:])
		}
	case words[1] == "reaches":
		s.Host(name).Reach(words[2])
	case words[1] == "connects":
		s.Host(name).connectTo(words[3])
	case name == strings.ToUpper(name):
		for _, letter := range name {
			s.failNode(int(letter-'A'), words[1:])
		}
	default:
		return false
	}
	return true
}

func (s *Stage) failNode(i int, words []string) {
	node := s.Nodes[i]
	restart := func(load func()) {
		node.Faults().Down(true)
		load()
		node.Faults().Down(false)
	}
	switch event := strings.Join(words, " "); {
	case event == "stops":
		node.Faults().Down(true)
	case event == "restarts":
		restart(node.Restart)
	case event == "restarts empty":
		restart(node.RestartEmpty)
	case event == "loads its snapshot":
		restart(func() { node.RestartFromSnapshot(s.snapshots[i]) })
	case event == "saves":
		s.snapshots[i] = node.Snapshot()
	case event == "is flushed":
		node.Flush()
	case event == "is full":
		node.SetFull(true)
		time.AfterFunc(time.Second, func() { node.SetFull(false) })
	case event == "is slow":
		node.Faults().DelayReplies(fakenode.Fixed(90 * time.Millisecond))
	case event == "runs fast": // the guarantees allow for 16 %, and for 5 s between two nodes
		const rate, lead = 0.15, 4 * time.Second
		node.Drift(rate)
		left := float64(lead - time.Until(node.Now()))
		time.AfterFunc(time.Duration(left/rate), func() { node.Drift(0) })
	case words[0] == "gets" && words[2] == "messages":
		s.Host(strings.TrimSuffix(words[1], "'s")).wires[i].deliverCopies()
	case words[0] == "gets":
		s.Host(strings.TrimSuffix(words[1], "'s")).wires[i].deliverCopy(words[2], words[3])
	default:
		s.t.Fatalf("unknown input %q", event)
	}
}

// End waits for the steps in progress, and heals the network, so that the clients can close.
func (s *Stage) End() {
	for _, h := range s.hosts {
		h.step.Wait()
	}
	for _, h := range s.hosts {
		h.Reach("ABC")
	}
}

// Duration returns the first duration among the words, or 0.
func Duration(words []string) time.Duration {
	for _, word := range words {
		if d, err := time.ParseDuration(word); err == nil {
			return d
		}
	}
	return 0
}
