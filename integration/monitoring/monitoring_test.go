package monitoring

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

const (
	rulesFile     = "../../docs/monitoring/alerts.yml"
	dashboardFile = "../../docs/monitoring/dashboard.json"
	manualFile    = "../../docs/monitoring.md"
)

// oddName contains every character that the Prometheus text format escapes.
const oddName = "sync \"crm\"\\\nü"

// The subtests share one Prometheus and run in order, because an alert takes a minute to fire.
//
// Known limit: the services run in real time, in this process. If it gets only a small share of a
// processor, they miss ticks and scrapes for minutes, and other alerts fire than those expected.
// TestAlertsOfAnElector fails then too. To see that, run ".ci/nightly change" beside this test on
// two cores, with further load.
func TestWithPrometheus(t *testing.T) {
	t.Parallel()
	require(t, "prometheus")
	require(t, "promtool")
	shop, mail, moved := startService(t, false), startService(t, false), startService(t, true)
	stray, err := redlock.New(redlock.Config{Addrs: moved.nodes.Addrs()[:1], Identity: "stray",
		NodeTimeout: 2 * time.Second, Logger: quiet})
	must(t, err)
	t.Cleanup(func() { stray.Close() })
	shop.add(t, "healthy", gocron.DurationJob(2*time.Second), shop.useLocks)
	shop.add(t, oddName, gocron.DurationJob(time.Second), fail)
	daily := time.Now().UTC().Add(10 * time.Second).Format("5 4 15 * * *")
	invoices := shop.add(t, "invoices", gocron.CronJob(daily, true), failUnlessManual)
	// No success of this job resets its failures, so a brief stall must not cost it three ticks.
	shop.add(t, "slow", gocron.DurationJob(5*time.Second), runUntil(t.Context()))
	shop.add(t, "paused", gocron.DurationJob(time.Second), fail)
	shop.add(t, "billing", gocron.DurationJob(time.Minute),
		func(context.Context, schedule.Tick) error { return nil }, schedule.WithExactlyOnce())
	p := startPrometheus(t, shop.config("shop"), mail.config("mail"), moved.config("moved"))

	p.await(t, `quorumlock_job_failures{quorumlock_job_name="paused"} >= 3`)
	must(t, schedule.Pause(t.Context(), shop.client, "paused", "it fails"))

	t.Run("an outage of the nodes raises alerts", func(t *testing.T) {
		p.await(t, `quorumlock_lock_lost_total{job="mail"}`)
		_, err := mail.client.Lock(t.Context(), "outbox")
		must(t, err)
		must(t, mail.nodes[0].Kill())
		must(t, mail.nodes[1].Kill())
		p.await(t, firing("LocksLost", "mail", ""))
		p.await(t, firing("NoQuorum", "mail", ""))
	})
	t.Run("jobs that fail raise alerts, and nothing else does", func(t *testing.T) {
		p.await(t, firing("JobKeepsFailing", "shop", oddName))
		p.await(t, firing("JobNeedsAHand", "shop", "invoices"))
		p.await(t, `count(ALERTS{alertstate="firing",severity="page",job="shop"}) == 2`)
	})
	t.Run("an unsafe list of nodes raises an alert", func(t *testing.T) {
		p.await(t, `count(quorumlock_unsafe_node_list{job="moved",quorumlock_client="stray"}) == 3`)
		p.await(t, firing("UnsafeNodeList", "moved", ""))
	})
	t.Run("a manual run resolves the alert", func(t *testing.T) {
		must(t, invoices.RunNow())
		p.await(t, `quorumlock_job_last_success_time_seconds{quorumlock_job_name="invoices"}`)
		p.await(t, "absent("+firing("JobNeedsAHand", "shop", "invoices")+")")
	})
	t.Run("a node that is missing Redis replicas names its remedy", func(t *testing.T) {
		// This is the record of a primary that has restarted without its two Redis replicas.
		_, err := moved.nodes[2].Do(t.Context(), "HSET", "ql:node", "servers", "earlier 3")
		must(t, err)
		p.await(t, `count(quorumlock_node_replica_wait_seconds{quorumlock_remedy=~"follow .*"}) == 3`)
	})
	t.Run("promtool accepts the metrics", func(t *testing.T) {
		lint(t, scrape(t, shop)...)
		lint(t, scrape(t, mail)...)
	})
	t.Run("all names in the files exist", func(t *testing.T) { checkNames(t, shop, moved) })
	t.Run("every panel has data", func(t *testing.T) { checkPanels(t, p) })
}

func firing(alert, service, job string) string {
	return fmt.Sprintf(`ALERTS{alertstate="firing",alertname=%q,job=%q,quorumlock_job_name=%q}`,
		alert, service, job)
}

func scrape(t *testing.T, s *service) (pages [][]byte) {
	for _, path := range []string{"/metrics", "/otel", "/elector"} {
		page, err := get("http://" + s.addr + path)
		must(t, err)
		pages = append(pages, page)
	}
	return pages
}

func lint(t *testing.T, pages ...[]byte) {
	for _, page := range pages {
		cmd := exec.CommandContext(t.Context(), "promtool", "check", "metrics")
		cmd.Stdin = bytes.NewReader(page)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%v: %s\n%s", err, out, page)
		}
	}
}

// ourName matches the names of our metrics and labels.
var ourName = regexp.MustCompile(`\b(quorumlock|server|error)_\w+`)

func checkNames(t *testing.T, services ...*service) {
	var pages [][]byte
	for _, s := range services {
		pages = append(pages, scrape(t, s)...)
	}
	reported := map[string]bool{}
	for _, name := range ourName.FindAll(bytes.Join(pages, nil), -1) {
		reported[string(name)] = true
	}
	for _, file := range []string{rulesFile, dashboardFile, manualFile} {
		text, err := os.ReadFile(file)
		must(t, err)
		for _, name := range ourName.FindAll(text, -1) {
			if !reported[string(name)] {
				t.Errorf("%s has %s, which the service does not report", file, name)
			}
		}
	}
}

func checkPanels(t *testing.T, p *prometheus) {
	for _, query := range panelQueries(t, "shop") {
		p.await(t, query+" > -Inf") // NaN is no data
	}
}
