package wrapper_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/logtest"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/internal/hook/wrapper"
	"github.com/quorumlock/quorumlock/schedule/internal/testing/lockertest"
)

type fleet struct {
	*lockertest.Fleet
	lockerOptions []schedule.LockerOption // of the programs that start from now on
}

func newFleet(t *testing.T, nodes int) *fleet { return &fleet{Fleet: lockertest.NewFleet(t, nodes)} }

// withFleet runs a test on three nodes in virtual time, which begins at midnight.
func withFleet(t *testing.T, test func(*fleet)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { test(newFleet(t, 3)) })
}

// A program is a replica whose scheduler comes from Locker.NewScheduler.
type program struct {
	*lockertest.Replica
	log *logtest.Buffer
}

// program returns a started program without jobs.
func (f *fleet) program(name string, opts ...gocron.SchedulerOption) *program {
	f.Helper()
	log := new(logtest.Buffer)
	client, err := f.Nodes.Client(
		redlock.Config{Identity: name, Logger: slog.New(slog.NewTextHandler(log, nil))})
	f.Must(err)
	locker, err := schedule.NewLocker(client,
		append(f.lockerOptions, schedule.WithMissed(f.OnMissed))...)
	f.Must(err)
	s, err := locker.NewScheduler(slices.Insert(opts, 0, gocron.WithLocation(time.UTC))...)
	f.Must(err)
	f.Cleanup(func() {
		_ = s.Shutdown()
		time.Sleep(2 * time.Second) // a question to a stopped gocron times out after a second
	})
	s.Start()
	return &program{&lockertest.Replica{Scheduler: s, Fleet: f.Fleet, Name: name, Locker: locker,
		Client: client}, log}
}

// add adds a job named "job", whose runs are recorded with the second in which they start.
func (p *program) add(
	when gocron.JobDefinition, takes time.Duration, opts ...gocron.JobOption,
) gocron.Job {
	p.Fleet.Helper()
	return p.Job("job", when, time.Second, takes, opts...)
}

// wantWarning checks that the log has a warning with the given text.
func (p *program) wantWarning(text string) {
	p.Fleet.Helper()
	if warnings := p.log.Lines("WARN"); !strings.Contains(strings.Join(warnings, "\n"), text) {
		p.Fleet.Errorf("got the warnings %q, want one with %q", warnings, text)
	}
}

// wantOnly checks that the log has one line at a level, and that it has the given text.
func (p *program) wantOnly(level, text string) {
	p.Fleet.Helper()
	if lines := p.log.Lines(level); len(lines) != 1 || !strings.Contains(lines[0], text) {
		p.Fleet.Errorf("got the lines %q at level %s, want only one, with %q", lines, level, text)
	}
}

func (p *program) wantNoWarning() {
	p.Fleet.Helper()
	if warnings := p.log.Lines("WARN"); len(warnings) > 0 {
		p.Fleet.Errorf("got the warnings %q, want none", warnings)
	}
}

// wantNothingLeft checks that neither gocron nor its wrapper has a job.
func (p *program) wantNothingLeft() {
	p.Fleet.Helper()
	for what, n := range wrapper.Sizes(p.Scheduler) {
		if n != 0 {
			p.Fleet.Errorf("%d %s are left, want none", n, what)
		}
	}
}

func (f *fleet) wantRemedy(err error, remedy string) {
	f.Helper()
	if !errors.Is(err, redlock.ErrInvalid) || !strings.Contains(err.Error(), remedy) {
		f.Errorf("got %v, want ErrInvalid with the remedy %s", err, remedy)
	}
}

func (f *fleet) oneTimeAt(since time.Duration) gocron.JobDefinition {
	return gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(f.At(since)))
}

func emptyTask() gocron.Task { return gocron.NewTask(func() {}) }

func canceled() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}
