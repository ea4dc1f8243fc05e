package promquorumlock_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/checkpointtest"
	"github.com/quorumlock/quorumlock/schedule/promquorumlock"
	"github.com/quorumlock/quorumlock/schedule/status"
)

const (
	firstVotes = `node_votes{server_address="node-0:6379"}`
	anyVotes   = "\nquorumlock_node_votes{"
	leading    = `election_leading{quorumlock_election_name="cron"}`
	terms      = `election_terms_total{quorumlock_election_name="cron"}`
)

func ofJob(metric, job string) string {
	return fmt.Sprintf("job_%s{quorumlock_job_name=%q}", metric, job)
}

// sameAs checks that the Collector has the samples of a handler, with their help and type, and
// apart from those only the metrics of locks.
func (f *fixture) sameAs(handler http.Handler) {
	f.Helper()
	ours, theirs := f.scrape(), f.get(handler)
	got := ours.values()
	maps.DeleteFunc(got, func(name string, _ float64) bool {
		return strings.HasPrefix(name, "quorumlock_lock")
	})
	if want := theirs.values(); !maps.Equal(got, want) {
		f.Errorf("got %v\nwant %v", got, want)
	}
	for line := range strings.Lines(ours.text) {
		if line[0] == '#' && !strings.Contains(line, " quorumlock_lock") {
			theirs.counts(line, 1)
		}
	}
}

func TestASchedulerHasTheSeriesOfItsHandler(t *testing.T) {
	inBubble(t, func(f *fixture) {
		rows := func(context.Context, ...string) ([]schedule.Job, error) { return nil, nil }
		s := f.scheduler(f.client(), schedule.WithSource(rows, time.Minute),
			schedule.WithConcurrency(2), schedule.WithCheckpoints(checkpointtest.New()))
		f.add(s, "sync", "\xff", `"\xff"`, "\xfe", "two\nlines", `back\slash`, "\u202e")
		_, err := s.Add("billing", minutely,
			func(context.Context, schedule.Tick) error { return errors.New("broken") },
			schedule.WithExactlyOnce())
		f.must(err)
		synctest.Sleep(150 * time.Second)
		f.sameAs(status.Metrics(s))
		f.scrape().counts("\nquorumlock_job_failures{", 8).counts("\nquorumlock_job_owed_error{", 1)
		stopMajority(f.nodes)
		synctest.Sleep(time.Minute)
		f.sameAs(status.Metrics(s))
	})
}

func TestALockerHasTheSeriesOfItsHandlerAlsoAfterAReload(t *testing.T) {
	inBubble(t, func(f *fixture) {
		l := f.locker(f.client())
		old := f.gocron(l, "old")
		synctest.Sleep(90 * time.Second)
		f.sameAs(status.ForLocker(l).Metrics())
		f.must(old.Shutdown())
		f.scrape().has(firstVotes, 1)
		f.gocron(l, "new")
		synctest.Sleep(time.Minute)
		f.sameAs(status.ForLocker(l).Metrics())
		f.scrape().has(ofJob("failures", "new"), 0).counts(`"old"`, 0)
	})
}

func TestWaitingOneTimeJobsHaveNoSeriesBeyondAHundred(t *testing.T) {
	inBubble(t, func(f *fixture) {
		s := f.gocron(f.locker(f.client()), "sync")
		tomorrow := gocron.OneTimeJobStartDateTime(time.Now().Add(24 * time.Hour))
		remind := func(order int) {
			_, err := s.NewJob(gocron.OneTimeJob(tomorrow), gocron.NewTask(func() {}),
				gocron.WithName(fmt.Sprint("remind-", order)))
			f.must(err)
		}
		for order := range 100 {
			remind(order)
		}
		f.scrape().counts("\nquorumlock_job_next_time_seconds{", 101)
		remind(100)
		f.scrape().counts("remind-", 0).has(ofJob("running", "sync"), 0)
	})
}

func TestAnElectorHasTheSeriesOfItsHandlerAlsoAfterClose(t *testing.T) {
	inBubble(t, func(f *fixture) {
		client := f.client()
		e := f.elector(client, "cron")
		synctest.Sleep(time.Minute)
		f.sameAs(status.ForElector(e).Metrics())
		f.scrape().has(leading, 1)
		f.must(e.Close())
		f.elector(client, "other")
		f.scrape().has(leading, 0)

		f.elector(client, "cron")
		synctest.Sleep(time.Minute)
		f.scrape().has(leading, 1).has(terms, 1)
	})
}

// A fall would look like a restart, and a rise in each reload would raise the alert LeaderFlaps.
func TestAReloadDoesNotChangeTheCounterOfTerms(t *testing.T) {
	inBubble(t, func(f *fixture) {
		client := f.client()
		old := f.elector(client, "cron")
		synctest.Sleep(time.Minute)
		for won := 1.0; won <= 3; won++ {
			next := f.elector(client, "cron")
			f.scrape().has(terms, won)
			f.must(old.Close())
			old = next
			synctest.Sleep(time.Minute)
			f.scrape().has(leading, 1).has(terms, won)

			f.must(next.Resign(f.Context()))
			synctest.Sleep(time.Minute)
			f.scrape().has(leading, 1).has(terms, won+1)
		}

		// The client of other nodes takes over the series without a label, and wins twice.
		other := f.elector(f.clientOf(redlocktest.Start(f.T, 1), ""), "cron")
		client.Close()
		synctest.Sleep(time.Minute)
		f.must(other.Resign(f.Context()))
		synctest.Sleep(time.Minute)
		f.scrape().has(terms, 5)
		f.scrape().has(terms, 5)
	})
}

func TestEachPossibleLossCountsAlsoAfterAReload(t *testing.T) {
	const losses = `election_possible_losses_total{quorumlock_election_name="cron"}`
	inBubble(t, func(f *fixture) {
		client := f.client()
		for reloads := range 3 {
			elector := f.elector(client, "cron")
			synctest.Sleep(time.Minute)
			f.scrape().has(losses, float64(reloads))
			f.must(elector.IsLeader(context.Background()))
			f.must(elector.Close())
			next := f.elector(client, "cron")
			if next.IsLeader(context.Background()) == nil {
				f.Fatal("got a tick within the guard of the previous leader's")
			}
			f.scrape().has(losses, float64(reloads+1))
			f.must(next.Close())
		}
	})
}

func TestAClientReportsItsNodesUntilItIsClosed(t *testing.T) {
	inBubble(t, func(f *fixture) {
		client := f.client()
		f.must(f.metrics.Watch(client))
		f.scrape().has(firstVotes, 1).has("quorum_size", 2).counts("quorumlock_slots", 0)
		f.nodes.Node(0).Stop()
		synctest.Sleep(2 * time.Second)
		f.scrape().has(firstVotes, 0)
		f.locker(client)
		f.elector(client, "cron")
		client.Close()
		f.scrape().counts(anyVotes, 0).counts("quorumlock_election", 0)
	})
}

func TestWatchesOfOneQuorumShareTheirSeries(t *testing.T) {
	inBubble(t, func(f *fixture) {
		client, other := f.client(), f.client()
		f.must(errors.Join(f.metrics.Watch(client), f.metrics.Watch(client), f.metrics.Watch(other)))
		f.gocron(f.locker(client), "sync")
		f.elector(client, "cron")
		f.elector(other, "cron")
		s := f.scheduler(client, schedule.WithConcurrency(2))
		f.must(f.metrics.WatchScheduler(s))
		f.add(s, "report")
		f.add(f.scheduler(other, schedule.WithConcurrency(3)), "report")
		synctest.Sleep(90 * time.Second)
		f.scrape().counts(anyVotes, 3).counts("quorumlock_quorum=", 0).has("quorum_size", 2).
			has(firstVotes, 1).has("slots_limit", 5).has(leading, 1).
			has(ofJob("failures", "sync"), 0).has(ofJob("failures", "report"), 0)

		f.nodes.Node(0).Cut(client)
		synctest.Sleep(2 * time.Second)
		f.scrape().has(firstVotes, 0)
	})
}

func TestASourceThatFailsIsNotHiddenByOneThatWorks(t *testing.T) {
	inBubble(t, func(f *fixture) {
		for _, err := range []error{nil, errors.New("broken"), nil} {
			rows := func(context.Context, ...string) ([]schedule.Job, error) { return nil, err }
			f.scheduler(f.client(), schedule.WithSource(rows, time.Minute))
		}
		synctest.Sleep(time.Minute)
		f.scrape().has("source_up", 0)
	})
}

func TestFurtherQuorumsHaveALabelAlsoAfterAReload(t *testing.T) {
	inBubble(t, func(f *fixture) {
		single := redlocktest.Start(f.T, 1)
		old := f.scheduler(f.client())
		f.add(f.scheduler(f.clientOf(single, "shop:")), "sync")
		f.must(old.Shutdown(f.Context()))
		f.scrape().has("quorum_size", 1).counts("quorumlock_quorum=", 0)
		f.add(f.scheduler(f.client()), "sync")
		single.Node(0).Stop()
		synctest.Sleep(2 * time.Second)
		const shop = `quorumlock_quorum="shop: at node-0:6379"`
		f.scrape().has(firstVotes, 1).has("quorum_size", 2).has("quorum_size{"+shop+"}", 1).
			has("node_votes{"+shop+`,server_address="node-0:6379"}`, 0).
			counts("\nquorumlock_job_running{", 2)
	})
}

func TestASchedulerThatIsShutDownLeavesNoSeries(t *testing.T) {
	inBubble(t, func(f *fixture) {
		client := f.client()
		old := f.scheduler(client, schedule.WithConcurrency(2))
		f.add(old, "kept", "removed")
		synctest.Sleep(90 * time.Second)
		f.add(f.scheduler(client, schedule.WithConcurrency(3)), "kept")
		f.scrape().has(ofJob("failures", "removed"), 0)
		f.must(old.Shutdown(f.Context()))
		f.scrape().has(ofJob("failures", "kept"), 0).counts(`"removed"`, 0).has("slots_limit", 3)
	})
}

func TestAScrapeWithoutAMajorityTakesAtMostASecond(t *testing.T) {
	inBubble(t, func(f *fixture) {
		client, err := f.nodes.Client(redlock.Config{NodeTimeout: 2 * time.Second})
		f.must(err)
		f.must(f.metrics.Watch(client))
		f.gocron(f.locker(client), "sync")
		f.add(f.scheduler(client), "report")
		f.elector(client, "cron")
		synctest.Sleep(90 * time.Second)
		f.scrape()
		synctest.Sleep(2 * time.Second)
		for _, node := range f.nodes.Nodes() {
			node.Delay(time.Minute)
		}
		began := time.Now()
		f.scrape().has(firstVotes, 0).has(ofJob("failures", "report"), 0)
		if took := time.Since(began); took > time.Second {
			f.Errorf("the scrape took %v, want at most a second", took)
		}
	})
}

func TestScrapesAndReloadsRunConcurrently(t *testing.T) {
	inBubble(t, func(f *fixture) {
		client := f.client()
		f.must(f.metrics.Watch(client))
		var scrapes sync.WaitGroup
		for range 4 {
			scrapes.Go(func() {
				for range 10 {
					f.scrape().counts(anyVotes, 3)
					time.Sleep(time.Second)
				}
			})
		}
		for range 10 {
			s := f.scheduler(client)
			f.add(s, "sync")
			time.Sleep(time.Second)
			f.must(s.Shutdown(f.Context()))
		}
		scrapes.Wait()
	})
}

func TestASecondCollectorNeedsALabel(t *testing.T) {
	inBubble(t, func(f *fixture) {
		err := f.registry.Register(promquorumlock.New())
		if _, ok := errors.AsType[prometheus.AlreadyRegisteredError](err); !ok {
			f.Errorf("got %v, want an AlreadyRegisteredError", err)
		}
		f.registry = prometheus.NewPedanticRegistry()
		for _, name := range []string{"", "orders"} {
			metrics := promquorumlock.New()
			label := prometheus.Labels{"quorumlock_quorum": name}
			f.must(prometheus.WrapRegistererWith(label, f.registry).Register(metrics))
			f.must(metrics.Watch(f.clientOf(f.nodes, name)))
		}
		f.scrape().counts(anyVotes, 6).has(`quorum_size{quorumlock_quorum="orders"}`, 2)
	})
}

func TestACollectorForEachClientSeparatesTheLocks(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.registry = prometheus.NewPedanticRegistry()
		var clients []*redlock.Client
		for _, name := range []string{"orders", "jobs"} {
			f.metrics = promquorumlock.New()
			label := prometheus.Labels{"client": name}
			f.must(prometheus.WrapRegistererWith(label, f.registry).Register(f.metrics))
			clients = append(clients, f.clientOf(f.nodes, name))
		}
		f.must(errors.Join(f.metrics.Watch(clients[1]), f.metrics.Watch(clients[0])))
		f.lock(clients[0], "order")
		const orders = `quorumlock_quorum="orders at node-0:6379,node-1:6379,node-2:6379"`
		f.scrape().has(`lock_held{client="orders",quorumlock_lock_kind="user"}`, 1).
			has(`lock_held{client="jobs",quorumlock_lock_kind="user"}`, 0).
			has(`quorum_size{client="jobs"}`, 2).has(`quorum_size{client="jobs",`+orders+"}", 2)
	})
}

// The test is not parallel, because it replaces the default logger.
func TestARegistererThatAddsTheQuorumLabelFailsNoScrape(t *testing.T) {
	var log strings.Builder
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{T: t, nodes: redlocktest.Start(t, 1), metrics: promquorumlock.New(),
			registry: prometheus.NewPedanticRegistry()}
		label := prometheus.Labels{"quorumlock_quorum": ""}
		f.must(prometheus.WrapRegistererWith(label, f.registry).Register(f.metrics))
		f.must(f.metrics.Watch(f.clientOf(f.nodes, "jobs:")))
		f.scrape()
		if strings.Contains(log.String(), "promquorumlock: ") {
			t.Errorf("got a warning with one client: %s", &log)
		}
		f.elector(f.clientOf(f.nodes, "leader:"), "cron")
		const leader = `quorumlock_other_quorum="leader: at node-0:6379"`
		for range 2 {
			f.scrape().has(`quorum_size{quorumlock_quorum=""}`, 1).
				has("quorum_size{"+leader+`,quorumlock_quorum=""}`, 1)
		}
	})
	if got := strings.Count(log.String(), "promquorumlock: "); got != 1 {
		t.Errorf("got %d warnings, want 1, in\n%s", got, &log)
	}
}

func TestNilAndZeroValuesAreRefused(t *testing.T) {
	inBubble(t, func(f *fixture) {
		m := f.metrics
		for method, errs := range map[string][]error{
			"Watch":          {m.Watch(nil), m.Watch(new(redlock.Client))},
			"WatchLocker":    {m.WatchLocker(nil), m.WatchLocker(new(schedule.Locker))},
			"WatchScheduler": {m.WatchScheduler(nil), m.WatchScheduler(new(schedule.Scheduler))},
			"WatchElector":   {m.WatchElector(nil), m.WatchElector(new(schedule.Elector))},
		} {
			for _, err := range errs {
				if !errors.Is(err, redlock.ErrInvalid) || !strings.Contains(err.Error(), method+": ") {
					f.Errorf("got %v, want ErrInvalid from %s", err, method)
				}
			}
		}
		f.scrape().counts(anyVotes, 0)
	})
}
