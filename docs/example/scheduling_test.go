package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
)

// report stands for the work.
func report(ctx context.Context) error { return ctx.Err() }

// ownScheduler is shown in docs/scheduling.md.
func ownScheduler(client *redlock.Client) (gocron.Scheduler, error) {
	locker, err := schedule.NewLocker(client)
	if err != nil {
		return nil, err
	}
	scheduler, err := gocron.NewScheduler(
		gocron.WithDistributedLocker(locker),
		gocron.WithLocation(time.UTC), // the same on all replicas
	)
	if err != nil {
		return nil, err
	}
	_, err = scheduler.NewJob(
		gocron.CronJob("0 3 * * *", false),
		gocron.NewTask(report),
		gocron.WithName("report"), // the same on all replicas, and no other job's
	)
	if err != nil {
		return nil, err
	}
	return scheduler, locker.Bind(scheduler) // before Start
}

func TestTheSchedulerOfTheDocumentationCanBeMade(t *testing.T) {
	t.Parallel()
	client, err := redlocktest.Start(t, 3).Client(redlock.Config{})
	if err != nil {
		t.Fatal(err)
	}
	scheduler, err := ownScheduler(client)
	if err != nil {
		t.Fatal(err)
	}
	if err := scheduler.Shutdown(); err != nil {
		t.Error(err)
	}
}

// whatRan is shown in docs/scheduling.md.
func whatRan(ctx context.Context, client *redlock.Client) error {
	history, err := schedule.ReadHistory(ctx, client, "report")
	for _, tick := range history.Ticks { // the newest first
		fmt.Println(tick) // report at 2026-12-24 03:00:00 UTC: ran on web-2:4711 for 3.1s
	}
	return err
}

func TestTheDocumentationReadsAHistory(t *testing.T) {
	t.Parallel()
	client, err := redlocktest.Start(t, 3).Client(redlock.Config{})
	if err != nil {
		t.Fatal(err)
	}
	if err := whatRan(t.Context(), client); err != nil {
		t.Error(err)
	}
}

// retrying is shown in docs/scheduling.md.
func retrying(ctx context.Context, work func(context.Context) error) error {
	for pause := time.Second; ; pause *= 2 {
		err := work(ctx)
		if err == nil || pause > time.Minute {
			return err
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return errors.Join(err, context.Cause(ctx))
		}
	}
}

func TestTheDocumentationRetriesAFailedRun(t *testing.T) {
	t.Parallel()
	full := errors.New("disk full")
	for _, c := range []struct {
		claim        string
		fails, calls int
		limit, took  time.Duration
		want         error
	}{
		{"it stops when the work succeeds", 2, 3, time.Hour, 3 * time.Second, nil},
		{"it gives up", 100, 7, time.Hour, 63 * time.Second, full},
		{"it ends with the context", 100, 3, 5 * time.Second, 5 * time.Second, context.DeadlineExceeded},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), c.limit)
			defer cancel()
			calls, began := 0, time.Now()
			err := retrying(ctx, func(context.Context) error {
				if calls++; calls <= c.fails {
					return full
				}
				return nil
			})
			if took := time.Since(began); !errors.Is(err, c.want) || calls != c.calls || took != c.took {
				t.Errorf("%s: got %v after %d calls and %v, want %v after %d and %v", c.claim, err, calls, took,
					c.want, c.calls, c.took)
			}
		})
	}
}

func TestTheDocumentationShowsTheseFunctions(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../scheduling.md")
	if err != nil {
		t.Fatal(err)
	}
	source, err := os.ReadFile("scheduling_test.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"ownScheduler", "whatRan", "retrying"} {
		body := regexp.MustCompile(`(?ms)^func ` + name + `\(.*?^}\n`).FindString(string(source))
		if body == "" || !strings.Contains(string(page), "```go\n"+body+"```\n") {
			t.Errorf("docs/scheduling.md does not show %s as it is, want:\n%s", name, body)
		}
	}
}
