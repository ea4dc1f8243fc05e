package main

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/integration/bench/internal/peers"
	"github.com/quorumlock/quorumlock/integration/internal/sleep"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
)

// scriptCall matches redis.call and redis.pcall, and the aliases that the scripts use for them.
var scriptCall = regexp.MustCompile(`\bp?call\(\s*['"](\w+)['"]`)

// A node counts calls from scripts and from clients together, so a command that both use would be
// miscounted. INFO in admit.lua is harmless: admission happens on first contact or after a fault,
// and not while commands are counted.
func TestScriptsDoNotCallClientCommands(t *testing.T) {
	t.Parallel()
	scripts, err := filepath.Glob("../../internal/script/*.lua")
	if err != nil || len(scripts) < 10 {
		t.Fatalf("scripts: got %q, %v", scripts, err)
	}
	for _, file := range scripts {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		found := scriptCall.FindAllStringSubmatch(string(text), -1)
		if len(found) == 0 {
			t.Errorf("%s: found no calls, does it use another alias?", file)
		}
		for _, call := range found {
			command := strings.ToLower(call[1])
			admission := filepath.Base(file) == "admit.lua" && command == "info"
			if slices.Contains(clientCommands, command) && !admission {
				t.Errorf("%s calls %s, which is counted as sent by a client",
					filepath.Base(file), command)
			}
		}
	}
}

// sentCounter is a go-redis hook that counts the commands sent, by name.
type sentCounter struct {
	mu     sync.Mutex // guards counts
	counts commandStats
}

func (s *sentCounter) add(cmds ...redis.Cmder) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range cmds {
		s.counts[c.Name()]++
	}
}

func (s *sentCounter) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.counts)
}

// count returns how often a command was sent.
func (s *sentCounter) count(command string) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.counts[command]
}

func (s *sentCounter) total() (n int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, count := range s.counts {
		n += count
	}
	return n
}

func (s *sentCounter) DialHook(next redis.DialHook) redis.DialHook {
	return next
}

func (s *sentCounter) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		s.add(cmd)
		return next(ctx, cmd)
	}
}

func (s *sentCounter) ProcessPipelineHook(
	next redis.ProcessPipelineHook,
) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		s.add(cmds...)
		return next(ctx, cmds)
	}
}

// The count from the nodes' statistics must equal the count at the client, including the HGET and
// INFO that follow each acquire.
func TestNodeCountsMatchWhatTheClientSent(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	nodes := redisproc.ForTest(t, 3)
	if err := peers.Admit(ctx, nodes.Addrs()); err != nil {
		t.Fatal(err)
	}
	sent := &sentCounter{counts: commandStats{}}
	o := &peers.Quorumlock{Redis: peers.DialAll(nodes.Addrs(), nil)}
	for _, c := range o.Redis {
		c.AddHook(sent)
	}
	if err := peers.Connect(ctx, o.Redis, 4); err != nil {
		t.Fatal(err)
	}
	var err error
	if o.Client, err = redlock.New(redlock.Config{Clients: o.Redis}); err != nil {
		t.Fatal(err)
	}
	defer o.Close()
	if err := peers.WarmUp(ctx, o, "warm up"); err != nil {
		t.Fatal(err)
	}
	sleep.For(ctx, settleTime)
	sent.reset()
	if err := resetCommandStats(ctx, nodes); err != nil {
		t.Fatal(err)
	}
	const pairs = 20
	for range pairs {
		if err := peers.LockUnlock(ctx, o, "pair"); err != nil {
			t.Fatal(err)
		}
	}
	sleep.For(ctx, settleTime)
	counted, err := readCommandStats(ctx, nodes)
	if err != nil {
		t.Fatal(err)
	}
	for _, command := range []string{"evalsha", "info"} {
		got, want := counted[command], sent.count(command)
		if got != want || want < pairs*int64(len(nodes)) {
			t.Errorf("%s: counted %d, want %d, and at least one per node and pair",
				command, got, want)
		}
	}
	if got, want := counted.sent(nil), sent.total(); got != want {
		t.Errorf("counted %d in all, want the %d that were sent: %v", got, want, counted)
	}
}
