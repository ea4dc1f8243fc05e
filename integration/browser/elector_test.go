package browser

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
)

// A candidate is a replica with an Elector, and with one job on plain gocron.
type candidate struct {
	*schedule.Elector
	gocron.Scheduler
	url string // of its page
}

func startCandidate(t *testing.T, nodes redisproc.Nodes, name, election string) candidate {
	client, err := redlock.New(redlock.Config{Addrs: nodes.Addrs(), Identity: name,
		NodeTimeout: 2 * time.Second, DisableRestartGuard: true, Logger: slog.New(slog.DiscardHandler)})
	must(t, err)
	elector, err := schedule.NewElector(client, election)
	must(t, err)
	s, err := gocron.NewScheduler(gocron.WithDistributedElector(elector))
	must(t, err)
	t.Cleanup(func() {
		_ = elector.Close()
		_ = s.Shutdown()
		_ = client.Close()
	})
	_, err = s.NewJob(gocron.CronJob("*/2 * * * * *", true), gocron.NewTask(func() {}))
	must(t, err)
	s.Start()
	mux := http.NewServeMux()
	mux.Handle("/leader", status.ForElector(elector).Page(status.WithTitle("shop")))
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return candidate{elector, s, server.URL + "/leader"}
}

func TestThePageOfAnElectorFollowsTheElection(t *testing.T) {
	b, nodes := openTab(t), redisproc.ForTest(t, 3)
	first := startCandidate(t, nodes, "web-1", "cron")
	b.open(first.url)
	b.awaitText("web-1 is the leader")
	b.awaitText("s ago")
	b.screenshot("elector-leader")

	must(t, first.StopJobs()) // the standby needs about a minute to notice
	second := startCandidate(t, nodes, "web-2", "cron")
	b.open(second.url)
	b.awaitText("web-1 leads cron")
	b.awaitText("web-2 is a standby")
	b.screenshot("elector-standby")

	b.awaitText("The leader is idle")
	b.screenshot("elector-idle")
	must(t, first.Close())
	b.awaitText("web-2 is the leader")
	b.awaitNoText("The leader is idle")

	must(t, second.Close())
	b.awaitText("No leader")
	b.screenshot("elector-no-leader")

	b.open(startCandidate(t, nodes, "web-3", "cron").url)
	b.awaitText("web-3 leads cron")
	must(t, nodes[0].Kill())
	must(t, nodes[1].Kill())
	b.awaitText("No quorum")
	b.awaitText("web-3 is a standby")
	b.screenshot("elector-outage")
}

func TestTheNamesOfAnElectionStayText(t *testing.T) {
	const name, election = `<b id="quoted">web-1`, `</title><i id="quoted">cron`
	b := openTab(t)
	b.open(startCandidate(t, redisproc.ForTest(t, 1), name, election).url)
	b.awaitText(name + " leads " + election)
	b.await(`document.getElementById(arg) === null`, "quoted")
}
