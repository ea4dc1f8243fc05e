package promquorumlock_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/promquorumlock"
)

// A fixture is three fake nodes and a Collector in a pedantic registry, in virtual time.
type fixture struct {
	*testing.T
	nodes    *redlocktest.Quorum
	metrics  *promquorumlock.Collector
	registry *prometheus.Registry
}

// inBubble runs test in a synctest bubble, in parallel with the other tests.
func inBubble(t *testing.T, test func(*fixture)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{T: t, nodes: redlocktest.Start(t, 3), metrics: promquorumlock.New(),
			registry: prometheus.NewPedanticRegistry()}
		f.must(f.registry.Register(f.metrics))
		test(f)
	})
}

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) client() *redlock.Client { return f.clientOf(f.nodes, "") }

func (f *fixture) clientOf(nodes *redlocktest.Quorum, prefix string) *redlock.Client {
	client, err := nodes.Client(redlock.Config{Prefix: prefix, Observer: f.metrics.Locks()})
	f.must(err)
	return client
}

var minutely = gocron.DurationJob(time.Minute)

func succeed(context.Context, schedule.Tick) error { return nil }

// scheduler starts and watches a Scheduler without jobs.
func (f *fixture) scheduler(client *redlock.Client, opts ...schedule.Option) *schedule.Scheduler {
	s, err := schedule.New(client, opts...)
	f.must(err)
	s.Start()
	f.Cleanup(func() { s.Shutdown(context.Background()) })
	f.must(f.metrics.WatchScheduler(s))
	return s
}

func (f *fixture) add(s *schedule.Scheduler, names ...string) {
	for _, name := range names {
		_, err := s.Add(name, minutely, succeed)
		f.must(err)
	}
}

// locker makes and watches a Locker.
func (f *fixture) locker(client *redlock.Client) *schedule.Locker {
	l, err := schedule.NewLocker(client)
	f.must(err)
	f.must(f.metrics.WatchLocker(l))
	return l
}

// gocron starts a scheduler of the Locker, with one job.
func (f *fixture) gocron(l *schedule.Locker, job string) gocron.Scheduler {
	s, err := l.NewScheduler(gocron.WithLocation(time.UTC))
	f.must(err)
	_, err = s.NewJob(gocron.CronJob("* * * * *", false), gocron.NewTask(func() {}),
		gocron.WithName(job))
	f.must(err)
	s.Start()
	f.Cleanup(func() { s.Shutdown() })
	return s
}

// elector makes and watches an Elector.
func (f *fixture) elector(client *redlock.Client, name string) *schedule.Elector {
	e, err := schedule.NewElector(client, name)
	f.must(err)
	f.Cleanup(func() { e.Close() })
	f.must(f.metrics.WatchElector(e))
	return e
}

func stopMajority(nodes *redlocktest.Quorum) {
	nodes.Node(0).Stop()
	nodes.Node(1).Stop()
}

// A page is the response to a scrape.
type page struct {
	*testing.T
	text string
}

func (f *fixture) scrape() page {
	f.Helper()
	return f.get(promhttp.HandlerFor(f.registry, promhttp.HandlerOpts{}))
}

func (f *fixture) get(handler http.Handler) page {
	f.Helper()
	w := httptest.NewRecorder()
	handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))
	if w.Code != http.StatusOK {
		f.Errorf("got status %d, want 200: %s", w.Code, w.Body)
	}
	return page{f.T, w.Body.String()}
}

// values returns the value of each series, by its name and labels.
func (p page) values() map[string]float64 {
	p.Helper()
	all := map[string]float64{}
	for line := range strings.Lines(p.text) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		end := strings.LastIndexByte(line, ' ')
		value, err := strconv.ParseFloat(strings.TrimSpace(line[end:]), 64)
		if err != nil {
			p.Fatal(err)
		}
		all[line[:end]] = value
	}
	return all
}

// has checks the value of a series. The name omits the prefix "quorumlock_".
func (p page) has(series string, want float64) page {
	p.Helper()
	if got, ok := p.values()["quorumlock_"+series]; !ok || got != want {
		p.Errorf("%s: got %v (reported: %v), want %v", series, got, ok, want)
	}
	return p
}

// counts checks how often the page contains a text.
func (p page) counts(text string, want int) page {
	p.Helper()
	if got := strings.Count(p.text, text); got != want {
		p.Errorf("got %q %d times, want %d, in\n%s", text, got, want, p.text)
	}
	return p
}
