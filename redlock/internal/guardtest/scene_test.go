package guardtest

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/internal/testing/scenes"
	"github.com/quorumlock/quorumlock/redlock"
)

// TestScenes plays the files in testdata, whose README describes their lines.
func TestScenes(t *testing.T) {
	t.Parallel()
	scenes.Check(t, "testdata/*.txt", func(t *testing.T, script *scenes.Script) {
		fixture.InBubble(t, 1, func(f *fixture.Fake) {
			s := &admitScene{Fake: f, out: script, server: f.Nodes[0], began: time.Now()}
			for words := range script.Inputs() {
				s.input(words)
			}
		})
	})
}

// An admitScene follows one node. Each admission comes from a new client, which remembers nothing,
// so that only admit.lua and its record decide.
type admitScene struct {
	*fixture.Fake
	out       *scenes.Script
	began     time.Time
	server    *fakenode.Node // the primary
	sentinels []string       // the last input of that name; nil behind a plain address
}

func (s *admitScene) input(words []string) {
	if at, err := time.ParseDuration(words[0]); err == nil {
		time.Sleep(at - time.Since(s.began))
		words = words[1:]
	}
	switch words[0] {
	case "admit":
		s.admit(words)
	case "replicas":
		s.server.ShowReplicas(numberAfter(words, "replicas"), numberAfter(words, "min"))
	case "sentinels":
		s.sentinels = words
	case "restart":
		s.server.Restart()
	case "reboot":
		s.server.Reboot()
	case "restart-empty":
		s.server.RestartEmpty()
	case "flush":
		s.server.Flush()
	case "promote":
		promoted := fakenode.New("next-" + s.server.Name())
		promoted.Demote(s.server)
		promoted.Promote()
		s.server = promoted
	default:
		s.Fatalf("unknown input %q", words)
	}
}

// numberAfter returns the number that follows a word, or 0.
func numberAfter(words []string, word string) (n int) {
	for i := 1; i < len(words); i++ {
		if words[i-1] == word {
			n, _ = strconv.Atoi(words[i])
		}
	}
	return n
}

func (s *admitScene) admit(words []string) {
	config := redlock.Config{MaxTTL: time.Duration(numberAfter(words, "max-ttl")) * time.Second}
	client := s.newClient(config)
	defer client.Close()
	if strings.Join(words, " ") == "admit by operator" {
		s.WantErr(client.Admit(s.Context()))
	}
	status := client.Nodes(s.Context())[0]
	verdict := "VOTES"
	if status.VotesFrom.After(time.Now()) {
		verdict = fmt.Sprint("QUARANTINE until ", status.VotesFrom.Sub(s.began))
	} else if status.Err != nil {
		reason, _, _ := strings.Cut(errors.Unwrap(status.Err).Error(), ".")
		_, reason, _ = strings.Cut(reason, ": ")
		verdict = "WAITS: " + reason
	}
	s.out.Printf("%v %s", time.Since(s.began), verdict)
	s.out.Printf("%v record: %s", time.Since(s.began), s.record())
}

func (s *admitScene) newClient(config redlock.Config) *redlock.Client {
	if s.sentinels == nil {
		return processAt(s.Fake, s.server.Address(), config).Client
	}
	group := newListedGroup(s.server, int64(numberAfter(s.sentinels, "list")))
	group.gone.Store(int64(numberAfter(s.sentinels, "gone")))
	group.untried.Store(s.sentinels[len(s.sentinels)-1] == "untried")
	return processAt(s.Fake, group, config).Client
}

// record describes the key ql:node.
func (s *admitScene) record() string {
	fields := s.server.Hash(keyspace.Node)
	if fields["id"] == "" {
		return "none"
	}
	text := "this dataset"
	if fields["id"] != s.server.ReplicationID() {
		text = "an earlier dataset"
	}
	if _, servers, counted := strings.Cut(fields["servers"], " "); counted {
		text += ", servers " + servers
	}
	return text
}
