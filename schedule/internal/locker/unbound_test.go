package locker_test

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/logtest"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/internal/fleettest"
	"github.com/quorumlock/quorumlock/schedule/internal/lockertest"
)

// unbound runs a job on replicas with unbound Lockers, and returns the replicas and their logs.
func (f *fleet) unbound(
	replicas int, every, takes, duration time.Duration,
) (all []*lockertest.Replica, logs []*logtest.Buffer) {
	f.Helper()
	for _, name := range lockertest.Names(replicas) {
		log := new(logtest.Buffer)
		c, err := f.Nodes.Client(redlock.Config{Identity: "service", // shared by all replicas
			Logger: slog.New(slog.NewTextHandler(log, nil))})
		if err != nil {
			f.Fatal(err)
		}
		p := f.ReplicaOn(c, name)
		p.Job("job", gocron.DurationJob(every), every, takes)
		p.Start()
		all, logs = append(all, p), append(logs, log)
	}
	time.Sleep(duration + every/2)
	return all, logs
}

func TestUnboundLockerWarnsAboutShortInterval(t *testing.T) {
	t.Parallel()
	for _, every := range []time.Duration{400 * time.Millisecond, 500 * time.Millisecond} {
		t.Run(every.String(), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				f := newFleet(t, 3)
				all, logs := f.unbound(3, every, 0, 2*time.Minute)
				for _, p := range all {
					p.Stop()
				}
				warned := 0
				for _, log := range logs {
					lines := log.Lines("schedule:")
					if len(lines) > 1 {
						t.Errorf("got %d lines, want one: %q", len(lines), lines)
					}
					for _, line := range lines {
						warned++
						if !strings.Contains(line, "level=WARN") || !strings.Contains(line, "NewScheduler") {
							t.Errorf("got %q, want a warning that recommends NewScheduler", line)
						}
					}
				}
				missed := f.Record.Missed("job", f.Due(every))
				t.Logf("%d ticks did not run; %d replicas warned", len(missed), warned)
				if len(missed) > 0 && warned == 0 {
					t.Errorf("%d ticks did not run, and no replica logged a warning", len(missed))
				}
			})
		})
	}
}

func TestUnboundLockerIsQuietWhereEachTickRuns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		all, logs := f.unbound(3, 600*time.Millisecond, 0, time.Minute)
		for i, p := range all {
			p.Stop()
			if lines := logs[i].Lines("level=WARN"); len(lines) > 0 {
				t.Errorf("logged %q", lines)
			}
			if n := p.Refusals(schedule.ErrTickOverlap); n > 0 {
				t.Errorf("%d ticks were reported as overlaps, want 0", n)
			}
		}
		f.Record.All(t, "job", f.Due(600*time.Millisecond))
	})
}

// With unbound Lockers, exactly one replica reports each skipped tick.
func TestUnboundLockerReportsSkippedTicks(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		all, _ := f.unbound(3, time.Second, 2500*time.Millisecond, time.Minute)
		reported := 0
		for _, p := range all {
			reported += p.Refusals(schedule.ErrTickOverlap)
			for _, err := range p.Refused() {
				fleettest.WantIs(t, err, takenErrors, redlock.ErrNoQuorum)
			}
		}
		if missed := f.Record.Missed("job", f.Due(time.Second)); reported != len(missed) {
			t.Errorf("reported %d skipped ticks, want %d", reported, len(missed))
		}
		for _, p := range all {
			for _, j := range p.Jobs() {
				_ = p.RemoveJob(j.ID())
			}
		}
		time.Sleep(3 * time.Second) // let the runs finish; see drainTime
		for _, p := range all {
			p.Stop()
		}
	})
}

func TestUnboundLockerWarnsOfReplicasThatFireApart(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		when gocron.JobDefinition
		want int
	}{
		"a DurationJob":          {gocron.DurationJob(time.Minute), 1},
		"a crontab and a RunNow": {gocron.CronJob("* * * * *", false), 0},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				var logs [2]logtest.Buffer
				var job gocron.Job
				for i := range logs {
					logger := slog.New(slog.NewTextHandler(&logs[i], nil))
					client, err := f.Nodes.Client(redlock.Config{Logger: logger})
					f.Must(err)
					locker, err := schedule.NewLocker(client)
					f.Must(err)
					s, err := gocron.NewScheduler(gocron.WithDistributedLocker(locker))
					f.Must(err)
					job, err = s.NewJob(c.when, gocron.NewTask(func() {}), gocron.WithName("job"))
					f.Must(err)
					s.Start()
					defer s.Shutdown()
					time.Sleep(17 * time.Second)
				}
				time.Sleep(5 * time.Minute)
				f.Must(job.RunNow())
				time.Sleep(5 * time.Minute)
				for i := range logs {
					if got := logs[i].Lines("Locker.NewScheduler"); len(got) != c.want {
						f.Errorf("replica %d logged %q, want %d such warnings", i, got, c.want)
					}
				}
			})
		})
	}
}
