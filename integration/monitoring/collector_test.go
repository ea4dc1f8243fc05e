package monitoring

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"
	promclient "github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/promquorumlock"
	"github.com/quorumlock/quorumlock/schedule/status"
)

// A fleet is three replicas on three real nodes. Prometheus scrapes it as two services: through the
// handlers under its name, and through the collector under its name with "-collector".
type fleet struct {
	name     string
	nodes    redisproc.Nodes
	replicas []*replica
}

// A replica has a Scheduler and an Elector. It serves their handlers at /metrics and /elector, and
// a registry with the collector at /collector.
type replica struct {
	service
	elector *schedule.Elector
	metrics *promquorumlock.Collector
}

func startFleet(t *testing.T, name string) *fleet {
	f := &fleet{name: name, nodes: redisproc.ForTest(t, 3)}
	realclient.Admit(t, connect(t, redlock.Config{Addrs: f.nodes.Addrs()}))
	for range 3 {
		f.replicas = append(f.replicas, startReplica(t, f.nodes))
	}
	return f
}

func connect(t *testing.T, cfg redlock.Config) *redlock.Client {
	cfg.NodeTimeout = 2 * time.Second
	cfg.Logger = quiet
	return realclient.Connect(t, cfg)
}

func startReplica(t *testing.T, nodes redisproc.Nodes) *replica {
	r := &replica{metrics: promquorumlock.New()}
	registry := promclient.NewPedanticRegistry()
	must(t, registry.Register(r.metrics))
	r.client = connect(t, redlock.Config{Addrs: nodes.Addrs(), Observer: r.metrics.Locks()})
	r.elector = startElector(t, r.client)
	var err error
	r.scheduler, err = schedule.New(r.client)
	must(t, err)
	r.scheduler.Start()
	t.Cleanup(func() { r.scheduler.Shutdown(context.Background()) })
	must(t, errors.Join(r.metrics.Watch(r.client), r.metrics.WatchScheduler(r.scheduler),
		r.metrics.WatchElector(r.elector)))

	mux := http.NewServeMux()
	mux.Handle("/metrics", status.Metrics(r.scheduler))
	mux.Handle("/elector", status.ForElector(r.elector).Metrics())
	mux.Handle("/collector", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	r.addr = server.Listener.Addr().String()
	return r
}

const configOfFleet = `
  - job_name: %[1]s
    static_configs:
      - targets: [%[2]q, %[3]q, %[4]q]
      - targets: [%[2]q, %[3]q, %[4]q]
        labels: { __metrics_path__: /elector, source: elector }
  - job_name: %[1]s-collector
    metrics_path: /collector
    static_configs:
      - targets: [%[2]q, %[3]q, %[4]q]`

func (f *fleet) config() string {
	return fmt.Sprintf(configOfFleet, f.name, f.replicas[0].addr, f.replicas[1].addr,
		f.replicas[2].addr)
}

// awaitSameAlerts waits until each of the alerts fires both ways, and until no alert has fired only
// one way or with other labels. The handlers report neither locks nor a second client.
func (f *fleet) awaitSameAlerts(t *testing.T, p *prometheus, alerts ...string) {
	t.Helper()
	ways := func(matcher string) string {
		return fmt.Sprintf(`count without (job) (count_over_time(ALERTS{alertstate="firing",`+
			`job=~"%s(-collector)?",quorumlock_quorum="",%s}[1h]))`, f.name, matcher)
	}
	for _, alert := range alerts {
		p.await(t, ways(fmt.Sprintf("alertname=%q", alert))+" == 2")
	}
	p.await(t, "absent("+ways(`alertname!="LocksLost"`)+" != 2)")
}

// The fleets meet their faults side by side, because NoLeader takes two minutes to fire. The test
// runs alone: its 18 targets are in this process, and beside those of the other tests, a busy
// machine cannot answer all scrapes within their two seconds.
func TestTheCollectorRaisesTheAlertsOfTheHandlers(t *testing.T) {
	require(t, "prometheus")
	require(t, "promtool")
	shop, mail := startFleet(t, "shop"), startFleet(t, "mail")
	second := redisproc.ForTest(t, 1)
	daily := time.Now().UTC().Add(20 * time.Second).Format("5 4 15 * * *")
	for _, r := range shop.replicas {
		r.add(t, "healthy", gocron.DurationJob(5*time.Second), r.useLocks)
		r.add(t, oddName, gocron.DurationJob(2*time.Second), fail)
		r.add(t, "invoices\xff", gocron.CronJob(daily, true), fail)
		must(t, r.elector.Close())
		must(t, r.metrics.Watch(connect(t, redlock.Config{Addrs: second.Addrs()})))
	}
	connect(t, redlock.Config{Addrs: shop.nodes.Addrs()[:1], Identity: "stray"})
	must(t, second[0].Kill())
	p := startPrometheus(t, shop.config(), mail.config())
	p.await(t, `count(quorumlock_lock_lost_total) == 6`)

	t.Run("an outage", func(t *testing.T) {
		mail.loseLocksInAnOutage(t, p)
		mail.awaitSameAlerts(t, p, "NoQuorum")
		p.await(t, firing("LocksLost", "mail-collector", ""))
		p.await(t, `sum(quorumlock_lock_unlock_failed_total{job="mail-collector"}) == 3`)
		p.await(t, `sum(quorumlock_lock_lost_total{job="mail-collector"}) == 3`)
		p.await(t, `count(quorumlock_lock_held{job="mail-collector"} == 0) == 3`)
	})
	t.Run("failing jobs, an unsafe list and no leader", func(t *testing.T) {
		shop.awaitSameAlerts(t, p, "JobKeepsFailing", "JobNeedsAHand", "UnsafeNodeList", "NoLeader")
	})
	t.Run("an outage of a second client", func(t *testing.T) {
		p.await(t, fmt.Sprintf(`ALERTS{alertstate="firing",alertname="NoQuorum",`+
			`job="shop-collector",quorumlock_quorum=%q}`, second.Addrs()[0]))
	})
	t.Run("promtool accepts the metrics", func(t *testing.T) {
		for _, f := range []*fleet{shop, mail} {
			page, err := get("http://" + f.replicas[0].addr + "/collector")
			must(t, err)
			lint(t, page)
		}
	})
}

// loseLocksInAnOutage lets each replica take two locks, and then kills two nodes. Each replica
// fails to unlock one lock, and keeps the other until it is lost.
func (f *fleet) loseLocksInAnOutage(t *testing.T, p *prometheus) {
	var unlocked []*redlock.Lock
	for i, r := range f.replicas {
		realclient.Lock(t, r.client, fmt.Sprint("kept:", i))
		unlocked = append(unlocked, realclient.Lock(t, r.client, fmt.Sprint("unlocked:", i)))
	}
	p.await(t, fmt.Sprintf(`sum(quorumlock_lock_held{job="%s-collector"}) == 6`, f.name))
	must(t, f.nodes[0].Kill())
	must(t, f.nodes[1].Kill())
	var unlocks sync.WaitGroup // one after another, the last lock could expire first
	for _, lock := range unlocked {
		unlocks.Go(func() {
			if err := lock.Unlock(t.Context()); !errors.Is(err, redlock.ErrNoQuorum) {
				t.Errorf("got %v, want ErrNoQuorum", err)
			}
		})
	}
	unlocks.Wait()
}
