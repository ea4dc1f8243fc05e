package main

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// stored is the input from the parent test, which starts the nodes and this program.
type stored struct {
	Record
	addrs   []string
	command string // the path of the quorumlock command
}

func readStored(t *testing.T) *stored {
	t.Helper()
	s := &stored{addrs: strings.Fields(os.Getenv("NODES")), command: os.Getenv("COMMAND")}
	if len(s.addrs) == 0 {
		t.Fatal("no nodes with data in NODES")
	}
	content, err := os.ReadFile(os.Getenv("RECORD"))
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(content, &s.Record); err != nil {
		t.Fatal(err)
	}
	return s
}

// The nodes have restarted with the data that main.go left, and their clocks show a time shortly
// before the recorded tick.
func TestStoredDataIsGoneOnWith(t *testing.T) {
	t.Parallel()
	s := readStored(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	client := s.connect(t, "next")
	for _, node := range awaitNodes(ctx, client) {
		if !node.Reachable || node.Err == nil {
			t.Errorf("%s: reachable %v, says %v; want no vote after a restart", node.Node, node.Reachable, node.Err)
		}
	}
	s.wantSpare(ctx, t)
	s.wantHistories(ctx, t, client)
	ticks := s.startTicks(t, client)
	s.wantReadable(ctx, t, client)
	elector := s.wantLeader(ctx, t, client)
	s.wantResumed(ctx, t, client)
	for _, name := range []string{"idle", "freed", "handed over", "held"} {
		lock, err := client.Lock(ctx, name)
		if err != nil {
			t.Fatal(err)
		}
		if lock.Token() <= s.Tokens[name] {
			t.Errorf("%s has token %d after %d, want a larger one", name, lock.Token(), s.Tokens[name])
		}
		if name == "held" {
			s.wantPassedOn(ctx, t, lock)
		}
	}
	wantTicks(ctx, t, ticks)
	s.wantNewLeader(ctx, t, elector)
	s.wantPaused(ctx, t, client)
	s.wantTokenAboveTop(ctx, t)
	s.wantGocronContinued(ctx, t, client)
}

func (s *stored) connect(t *testing.T, identity string) *redlock.Client {
	t.Helper()
	client, err := connect(s.addrs, identity)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := client.Close(); err != nil {
			t.Error(err)
		}
	})
	return client
}

// awaitNodes returns the status of the nodes once all have answered in time, or when ctx has ended.
// The stored MaxTTL rules out a NodeTimeout that outlasts a stall.
func awaitNodes(ctx context.Context, client *redlock.Client) (nodes []redlock.NodeStatus) {
	_ = retry(ctx, func() error {
		nodes = client.Nodes(ctx)
		for _, node := range nodes {
			if !node.Reachable {
				return node.Err
			}
		}
		return nil
	})
	return nodes
}

// answered repeats a call for as long as the nodes answer too late, as on a busy machine.
func answered[T any](ctx context.Context, call func() (T, error)) (result T, err error) {
	_ = retry(ctx, func() error {
		if result, err = call(); errors.Is(err, redlock.ErrNoQuorum) {
			return err
		}
		return nil
	})
	return result, err
}

// wantReadable checks that the library and the command can read the stored locks.
func (s *stored) wantReadable(ctx context.Context, t *testing.T, client *redlock.Client) {
	t.Helper()
	for name, holder := range map[string]string{"held": "gone", "handed over": "gone", "freed": ""} {
		status, err := answered(ctx, func() (redlock.Status, error) { return client.Inspect(ctx, name) })
		if err != nil || status.Holder != holder || status.Token < s.Tokens[name] {
			t.Errorf("Inspect(%s) says holder %q, token %d, %v; want %q, %d",
				name, status.Holder, status.Token, err, holder, s.Tokens[name])
		}
		var line struct {
			Holder string
			Token  uint64
		}
		out := s.run(ctx, t, "inspect", name)
		if err := json.Unmarshal(out, &line); err != nil ||
			line.Holder != holder || line.Token < s.Tokens[name] {
			t.Errorf("the command says of %s: %s (%v); want %q, %d", name, out, err, holder, s.Tokens[name])
		}
	}
	if out := s.run(ctx, t, "nodes"); strings.Count(string(out), `"max_ttl_ms":10000`) != 3 {
		t.Errorf("the command says of the nodes:\n%s\nwant a MaxTTL of 10 s three times", out)
	}
}

// wantLeader checks that the stored lease can be read. The returned elector then waits for it to
// expire.
func (s *stored) wantLeader(ctx context.Context, t *testing.T, client *redlock.Client) *schedule.Elector {
	t.Helper()
	elector, err := schedule.NewElector(client, "leader")
	if err != nil {
		t.Fatal(err)
	}
	leader, err := answered(ctx, func() (schedule.Leader, error) { return elector.Leader(ctx) })
	if err != nil || leader.Identity != "gone" || leader.Token != s.Tokens["leader"] {
		t.Errorf("the leader is %+v, %v; want gone with token %d", leader, err, s.Tokens["leader"])
	}
	return elector
}

func (s *stored) run(ctx context.Context, t *testing.T, args ...string) []byte {
	t.Helper()
	all := append([]string{"-json", "-timeout", "10s", "-addrs", strings.Join(s.addrs, ",")}, args...)
	// The exit status also reports whether the nodes vote, so ignore it.
	out, err := exec.CommandContext(ctx, s.command, all...).Output()
	if exit := (*exec.ExitError)(nil); err != nil && !errors.As(err, &exit) {
		t.Errorf("%v: %v", args, err)
	}
	return out
}

// wantResumed checks that the old version's handle works, even while the nodes are in quarantine.
func (s *stored) wantResumed(ctx context.Context, t *testing.T, client *redlock.Client) {
	t.Helper()
	lock, err := answered(ctx, func() (*redlock.Lock, error) { return client.Resume(ctx, s.Handle) })
	if err != nil {
		t.Errorf("Resume says %v", err)
		return
	}
	if want := s.Tokens["handed over"]; lock.Token() != want {
		t.Errorf("Resume gives token %d, want %d", lock.Token(), want)
	}
	if err := lock.Unlock(ctx); err != nil && !errors.Is(err, redlock.ErrNoQuorum) {
		t.Errorf("Unlock of the resumed lock says %v", err)
	}
}

// wantPassedOn checks that the lock goes to a live waiter, although long-dead clients are still in
// the wait queue.
func (s *stored) wantPassedOn(ctx context.Context, t *testing.T, lock *redlock.Lock) {
	t.Helper()
	waiter := s.connect(t, "waits now")
	got := make(chan error, 1)
	go func() {
		_, err := waiter.Lock(ctx, lock.Name())
		got <- err
	}()
	must(t, retry(ctx, func() error {
		status, err := waiter.Inspect(ctx, lock.Name())
		if err == nil && status.Waiters == 0 {
			return errors.New("no client waits")
		}
		return err
	}))
	// If a node is late, the key expires.
	if err := lock.Unlock(ctx); err != nil && !errors.Is(err, redlock.ErrNoQuorum) {
		t.Errorf("Unlock says %v", err)
	}
	if err := <-got; err != nil {
		t.Errorf("the next in line got %v, want the lock", err)
	}
}

// startTicks starts the recorded jobs and one new job. Their events for the recorded tick are sent
// to the returned channel.
func (s *stored) startTicks(t *testing.T, client *redlock.Client) <-chan schedule.TickEvent {
	t.Helper()
	events := make(chan schedule.TickEvent, 10)
	tell := func(e schedule.TickEvent) {
		if e.Tick.At.Equal(s.Tick) {
			events <- e
		}
	}
	scheduler, err := schedule.New(client,
		schedule.WithObserver(&schedule.Observer{Started: tell, Skipped: tell}))
	if err != nil {
		t.Fatal(err)
	}
	for name, overlap := range map[string]schedule.Overlap{
		"mails": schedule.OverlapSkip, "copies": schedule.OverlapAllow, "new": schedule.OverlapSkip,
	} {
		_, err := scheduler.Add(name, gocron.CronJob("* * * * *", false),
			func(context.Context, schedule.Tick) error { return nil }, schedule.WithOverlap(overlap))
		if err != nil {
			t.Fatal(err)
		}
	}
	scheduler.Start()
	t.Cleanup(func() {
		if err := scheduler.Shutdown(context.Background()); err != nil {
			t.Error(err)
		}
	})
	if now := time.Now().Add(client.ClockOffset()); !now.Before(s.Tick) {
		t.Fatalf("the nodes show %v, and the tick on record was at %v: this machine is too slow now",
			now, s.Tick)
	}
	return events
}

func wantTicks(ctx context.Context, t *testing.T, events <-chan schedule.TickEvent) {
	t.Helper()
	for range 3 {
		select {
		case e := <-events:
			ran := e.Err == nil
			if fresh := e.Tick.Job == "new"; ran != fresh || !ran && !errors.Is(e.Err, schedule.ErrTickTaken) {
				t.Errorf("the tick of %s ran: %v, %v; want that only of the new job", e.Tick.Job, ran, e.Err)
			}
		case <-ctx.Done():
			t.Fatal("a tick was neither run nor skipped")
		}
	}
}

// wantNewLeader checks that this client takes over the old version's lease.
func (s *stored) wantNewLeader(ctx context.Context, t *testing.T, elector *schedule.Elector) {
	t.Helper()
	err := lead(ctx, elector)
	leader, fault := answered(ctx, func() (schedule.Leader, error) { return elector.Leader(ctx) })
	if err := errors.Join(err, fault); err != nil || !leader.Self || leader.Token <= s.Tokens["leader"] {
		t.Errorf("the leader is %+v, %v; want this client with a token over %d", leader, err, s.Tokens["leader"])
	}
}
