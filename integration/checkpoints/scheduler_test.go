package checkpoints

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
)

// testSharedConnection runs overdue reminders on two replicas. Each has one connection for its
// source, its loads and its transactions.
func testSharedConnection(f *fixture) {
	const reminders = 20
	due := time.Now().Add(-time.Minute)
	firstUse := due.Add(-time.Hour)
	f.load(checkpoints{"": {Done: firstUse, Next: firstUse}})
	nodes := redlocktest.Start(f.T, 1)
	for _, replica := range []*fixture{f.peer(), f.peer()} {
		replica.limit(1)
		source := func(ctx context.Context, _ ...string) (rows []schedule.Job, _ error) {
			for i := range reminders {
				rows = append(rows, schedule.Job{
					Name:    fmt.Sprint("reminder:", i),
					When:    gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(due)),
					Run:     func(ctx context.Context, _ schedule.Tick) error { return f.write(ctx) },
					Options: []schedule.JobOption{schedule.WithExactlyOnce()},
				})
			}
			return rows, replica.db.PingContext(ctx)
		}
		client, err := nodes.Client(redlock.Config{})
		must(f.T, err)
		s, err := schedule.New(client, schedule.WithCheckpoints(replica.store),
			schedule.WithSource(source, time.Minute))
		must(f.T, err)
		s.Start()
		defer func() { must(f.T, s.Shutdown(f.ctx)); f.want(point(1), reminders) }()
	}
	eventually(f.T, func() error {
		if n := f.committedWrites(); n < reminders {
			return fmt.Errorf("got %d writes, want %d", n, reminders)
		}
		return nil
	})
}

func panickingJob(context.Context, schedule.Tick) error { panic("a bug") }

// The store calls the job on another goroutine than the one that logs the panic.
func testPanicStack(f *fixture) {
	log, err := os.CreateTemp(f.TempDir(), "log")
	must(f.T, err)
	defer log.Close()
	client, err := redlocktest.Start(f.T, 1).Client(
		redlock.Config{Logger: slog.New(slog.NewTextHandler(log, nil))})
	must(f.T, err)
	s, err := schedule.New(client, schedule.WithCheckpoints(f.store))
	must(f.T, err)
	_, err = s.Add("bill", gocron.DurationJob(time.Second), panickingJob, schedule.WithExactlyOnce())
	must(f.T, err)
	s.Start()
	defer s.Shutdown(f.ctx)
	eventually(f.T, func() error {
		text, _ := os.ReadFile(log.Name())
		for _, want := range []string{"run panicked: a bug", "panickingJob"} {
			if !strings.Contains(string(text), want) {
				return fmt.Errorf("the log lacks %q:\n%s", want, text)
			}
		}
		return nil
	})
}
