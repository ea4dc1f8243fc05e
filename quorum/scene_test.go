package quorum_test

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/nodes/guard"
	"github.com/quorumlock/quorumlock/internal/nodes/timing"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/scenes"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// TestScenes plays the files in testdata, whose README describes their lines.
func TestScenes(t *testing.T) {
	t.Parallel()
	scenes.Check(t, "testdata/*.txt", func(t *testing.T, script *scenes.Script) {
		synctest.Test(t, func(t *testing.T) {
			s := &scene{t: t, out: script, clients: map[string]*sceneClient{}}
			for words := range script.Inputs() {
				s.input(words)
				synctest.Wait()
			}
			for _, c := range s.clients {
				c.stop()
			}
		})
	})
}

const sceneLock = "report"

// A scene has real engines and scripts. It takes the place of redlock's timer for renewals.
type scene struct {
	t       *testing.T
	out     *scenes.Script
	began   time.Time
	nodes   []*sceneNode
	clients map[string]*sceneClient
}

type sceneNode struct {
	*fakenode.Node
	snapshot     *fakenode.Snapshot
	firstAcquire *fakenode.Executed // of the scene's lock
}

type sceneClient struct {
	*fixture
	links   []*fakenode.Link
	lock    quorum.Outcome
	missing vote.Set // what the last renewal has left to repair
}

func (s *scene) print(format string, args ...any) {
	now := time.Since(s.began).Truncate(time.Second)
	s.out.Printf("%v %s", now, fmt.Sprintf(format, args...))
}

func (s *scene) input(words []string) {
	if at, err := time.ParseDuration(words[0]); err == nil {
		time.Sleep(at - time.Since(s.began))
		words = words[1:]
	}
	switch actor := words[0]; actor {
	case "nodes":
		s.begin(len(words[1]))
	case "x", "y":
		s.act(actor, words[1], words[2:])
	default:
		s.onNode(s.nodes[actor[0]-'A'], strings.Join(words[1:], " "))
	}
}

func (s *scene) begin(n int) {
	for i := range n {
		s.nodes = append(s.nodes, &sceneNode{Node: fakenode.New(string(rune('A' + i)))})
	}
	s.client("x").admit()
	time.Sleep(ttl) // Admit has moved the fencing tokens ahead
	for _, node := range s.nodes {
		node.OnExecuted(func(e fakenode.Executed) {
			if e.Script == "acquire" {
				node.firstAcquire = cmp.Or(node.firstAcquire, &e)
			}
		})
	}
	s.began = time.Now()
}

// client returns a client, which starts when the scene first names it.
func (s *scene) client(name string) *sceneClient {
	if c := s.clients[name]; c != nil {
		return c
	}
	c := &sceneClient{fixture: &fixture{t: s.t}}
	var nodes []redisnode.Node
	for _, node := range s.nodes {
		c.nodes = append(c.nodes, node.Node)
		c.links = append(c.links, node.Link())
		nodes = append(nodes, c.links[len(nodes)])
	}
	c.open(nodes, guard.Settings{Limits: timing.Fixed(timeout), MaxTTL: ttl, DriftFactor: 0.16,
		Clock: clock.System{}, Guard: true})
	s.clients[name] = c
	return c
}

func (s *scene) act(name, verb string, args []string) {
	c := s.client(name)
	if verb != "reaches" && verb != "locks" && c.lock.Hold == nil {
		s.print("MISTAKE: %s has no lock: %v", name, c.lock.Errs)
		return
	}
	switch verb {
	case "reaches":
		for i, link := range c.links {
			link.Faults().LoseRequests(func() bool { return !strings.ContainsRune(args[0], rune('A'+i)) })
		}
	case "locks":
		c.lock = c.acquireAs(s.t.Context(), sceneLock, vote.NewToken(name))
		s.printVerdict(c, c.lock.Verdict.String(), c.lock.Verdict == vote.Won, c.lock.Started)
		s.printKeys(c)
	case "renews":
		var renewal quorum.Extension
		renewal, c.missing = c.extend(c.lock.Hold)
		verdicts := map[vote.HoldVerdict]string{vote.HoldKept: "kept", vote.HoldGone: "gone",
			vote.HoldUnknown: "unknown"}
		s.printVerdict(c, verdicts[renewal.Verdict], renewal.Verdict == vote.HoldKept, renewal.Started)
		if renewal.Verdict == vote.HoldGone {
			return
		}
		s.printKeys(c)
		if c.missing != 0 {
			s.print("to repair: %s", nodeNames(c.missing))
		}
	case "repairs":
		c.lock.Hold.Repair(c.missing, ttl, c.lock.Fencing)
		s.printKeys(c)
	case "unlocks":
		c.release(c.lock.Hold)
	default:
		s.t.Fatalf("unknown input %q", verb)
	}
}

func (s *scene) onNode(node *sceneNode, event string) {
	switch event {
	case "saves":
		node.snapshot = node.Snapshot()
	case "restarts":
		node.Restart()
	case "restarts empty":
		node.RestartEmpty()
	case "loads its snapshot":
		node.RestartFromSnapshot(node.snapshot)
	case "gets a late copy":
		node.firstAcquire.Replay()
	case "is slow":
		node.Faults().DelayReplies(fakenode.Fixed(timeout * 9 / 10))
	default:
		s.t.Fatalf("unknown input %q", event)
	}
}

func (s *scene) printVerdict(c *sceneClient, verdict string, isValid bool, started clock.Reading) {
	verdict = strings.ToUpper(verdict)
	if isValid {
		until := time.Since(s.began) + c.Validity(ttl, started)
		verdict += fmt.Sprint(", valid until ", until.Round(10*time.Millisecond))
	}
	s.print("%s", verdict)
}

// printKeys prints whose key each node has, and the voters if the client has won the lock.
func (s *scene) printKeys(c *sceneClient) {
	time.Sleep(timeout) // for the last replies
	var keys []string
	for _, node := range s.nodes {
		owner, _ := node.Get(sceneLock)
		keys = append(keys, node.Name()+" "+cmp.Or(vote.Identity(owner), "-"))
	}
	text := "keys: " + strings.Join(keys, ", ")
	if c.lock.Verdict == vote.Won {
		text += "; voters " + nodeNames(c.lock.Hold.Voters())
	}
	s.print("%s", text)
}

func nodeNames(nodes vote.Set) (names string) {
	for i := range nodes.All() {
		names += string(rune('A' + i))
	}
	return cmp.Or(names, "-")
}
