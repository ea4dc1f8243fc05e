package quorum_test

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/nodes/guard"
	"github.com/quorumlock/quorumlock/internal/nodes/timing"
	"github.com/quorumlock/quorumlock/internal/testing/scenes"
	"github.com/quorumlock/quorumlock/internal/testing/scenes/search"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// TestScenes plays the files in testdata, whose README describes their lines. Scenes are not
// played in parallel; see search.NewStage.
func TestScenes(t *testing.T) {
	scenes.Check(t, "testdata/*.txt", playScene)
}

func playScene(t *testing.T, script *scenes.Script) {
	synctest.Test(t, func(t *testing.T) {
		s := &scene{t: t, out: script, clients: map[string]*sceneClient{}}
		for words := range script.Inputs() {
			s.input(search.Wait(words))
		}
		s.End()
		for _, c := range s.clients {
			_ = c.Close(t.Context()) // a release may fail on a stopped node
		}
	})
}

const sceneLock = "report"

// A scene has real engines and scripts. It takes the place of redlock's timer for renewals.
type scene struct {
	*search.Stage
	t       *testing.T
	out     *scenes.Script
	began   time.Time
	timeout time.Duration // of a request
	clients map[string]*sceneClient
	holders holders
}

type sceneClient struct {
	*fixture
	name    string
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
	if words[0] == "nodes" {
		s.Stage, s.began = search.NewStage(s.t, words[1]), time.Now()
		s.timeout = cmp.Or(search.Duration(words), timeout)
	} else if !s.Fault(words) {
		c := s.client(words[0])
		if slices.Contains(words, "near") {
			s.holders.awaitEnd(500 * time.Millisecond)
		} else if slices.Contains(words, "end") {
			s.holders.awaitEnd(30 * time.Millisecond)
		}
		s.Host(c.name).Step(words[1:], func(verb string, args []string) {
			s.act(c, verb, cmp.Or(search.Duration(args), ttl))
		})
	}
}

// client returns a client, which starts when the scene first names it.
func (s *scene) client(name string) *sceneClient {
	if c := s.clients[name]; c != nil {
		return c
	}
	c, host := &sceneClient{fixture: &fixture{t: s.t}, name: name}, s.Host(name)
	c.open(host.Nodes, guard.Settings{Limits: timing.Fixed(s.timeout), MaxTTL: ttl,
		DriftFactor: 0.16, Clock: host, Guard: true})
	s.clients[name] = c
	return c
}

func (s *scene) act(c *sceneClient, verb string, ttl time.Duration) {
	if verb != "locks" && c.lock.Hold == nil {
		s.print("MISTAKE: %s has no lock", c.name)
		return
	}
	switch verb {
	case "locks":
		s.lock(c, ttl)
	case "renews":
		s.renew(c, ttl)
	case "repairs":
		c.lock.Hold.Repair(c.missing, ttl, c.lock.Fencing)
		s.printKeys(c)
	case "unlocks":
		s.holders.end(c.name)
		c.release(c.lock.Hold)
	default:
		s.t.Fatalf("unknown input %q", verb)
	}
}

func (s *scene) lock(c *sceneClient, ttl time.Duration) {
	s.holders.end(c.name)
	c.missing = 0
	c.lock = c.Acquire(s.t.Context(), quorum.Claim{Name: sceneLock, Token: vote.NewToken(c.name),
		TTL: ttl, Deadline: time.Now().Add(2 * s.timeout)})
	validity := c.Validity(ttl, c.lock.Started)
	if c.lock.Verdict == vote.Split { // at the deadline, two timers race between these verdicts
		c.lock.Verdict = vote.NoQuorum
	}
	s.printVerdict(c.lock.Verdict.String(), c.lock.Verdict == vote.Won, validity)
	if c.lock.Verdict == vote.Won && validity > 0 {
		s.holders.begin(s.out, c.name, validity, c.lock.Fencing)
	}
	s.printKeys(c)
}

func (s *scene) renew(c *sceneClient, ttl time.Duration) {
	decided, complete := make(chan quorum.Extension, 1), make(chan vote.Set, 1)
	const renewCounter = false
	c.lock.Hold.Extend(s.t.Context(), ttl, renewCounter, func(x quorum.Extension) { decided <- x },
		func(missing vote.Set) { complete <- missing })
	renewal := <-decided
	validity := c.Validity(ttl, renewal.Started)
	verdicts := map[vote.HoldVerdict]string{vote.HoldKept: "kept", vote.HoldGone: "gone",
		vote.HoldUnknown: "unknown"}
	s.printVerdict(verdicts[renewal.Verdict], renewal.Verdict == vote.HoldKept, validity)
	switch renewal.Verdict {
	case vote.HoldGone:
		s.holders.end(c.name)
		return
	case vote.HoldKept:
		s.holders.prolong(c.name, validity)
	}
	c.missing = <-complete
	s.printKeys(c)
	if c.missing != 0 {
		s.print("to repair: %s", nodeNames(c.missing))
	}
}

func (s *scene) printVerdict(verdict string, isValid bool, validity time.Duration) {
	verdict = strings.ToUpper(verdict)
	if isValid {
		until := time.Since(s.began) + validity
		verdict += fmt.Sprint(", valid until ", until.Round(10*time.Millisecond))
	}
	s.print("%s", verdict)
}

// printKeys prints whose key each node has, and the voters if the client has won the lock.
func (s *scene) printKeys(c *sceneClient) {
	time.Sleep(timeout + search.Moment) // for the last replies
	var keys []string
	for _, node := range s.Nodes {
		owner, _ := node.Get(sceneLock)
		keys = append(keys, node.Name()[:1]+" "+cmp.Or(vote.Identity(owner), "-"))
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
