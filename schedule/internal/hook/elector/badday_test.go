package elector_test

import (
	"context"
	"fmt"
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/testing/logtest"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// maxLine is the length of the longest log line that a reader on call should get, without its time.
const maxLine = 400

// A badDay is a service under an Elector or under NewScheduler. Each minute it has a quick job,
// and an export that is in progress when an event begins.
type badDay struct {
	*election
	elected  bool
	replicas []*dayReplica // those that run
	started  int
}

type dayReplica struct {
	name    string
	client  *redlock.Client
	elector *schedule.Elector // nil under NewScheduler
	stop    func()
	log     logtest.Buffer
	read    int // how much of log an earlier event has had
}

func (d *badDay) start() {
	d.started++
	r := &dayReplica{name: fmt.Sprint("web-", d.started)}
	var err error
	r.client, err = d.nodes.Client(redlock.Config{Identity: r.name,
		Logger: slog.New(slog.NewTextHandler(&r.log, nil))})
	d.ok(err)
	var scheduler gocron.Scheduler
	if d.elected {
		r.elector, err = schedule.NewElector(r.client, "cron")
		d.ok(err)
		scheduler, err = gocron.NewScheduler(gocron.WithDistributedElector(r.elector))
	} else {
		var locker *schedule.Locker
		locker, err = schedule.NewLocker(r.client)
		d.ok(err)
		scheduler, err = locker.NewScheduler(gocron.WithLocation(time.UTC))
	}
	d.ok(err)
	_, err = scheduler.NewJob(d.when(), gocron.NewTask(func() {}), gocron.WithName("report"))
	d.ok(err)
	_, err = scheduler.NewJob(gocron.CronJob("40 * * * * *", true),
		gocron.NewTask(func(ctx context.Context) { clock.Sleep(ctx, 30*time.Second) }),
		gocron.WithName("export"))
	d.ok(err)
	scheduler.Start()
	r.stop = sync.OnceFunc(func() {
		_ = scheduler.Shutdown() // these can fail on a replica that is cut off
		if d.elected {
			_ = r.elector.Close()
		}
		_ = r.client.Close()
	})
	d.Cleanup(r.stop)
	d.replicas = append(d.replicas, r)
	time.Sleep(1300 * time.Millisecond)
}

func (d *badDay) deploy() {
	for range len(d.replicas) {
		d.start()
		d.replicas[0].stop()
		d.replicas = d.replicas[1:]
	}
}

// killLeader kills the leader, or any replica under NewScheduler. Another one starts 20 s later.
func (d *badDay) killLeader() {
	if d.elected {
		leader, err := d.replicas[0].elector.Leader(d.Context())
		d.ok(err)
		if !leader.Self {
			d.replicas[0], d.replicas[1] = d.replicas[1], d.replicas[0]
		}
	}
	d.cut(contender{client: d.replicas[0].client})
	d.replicas = d.replicas[1:]
	time.Sleep(20 * time.Second)
	d.start()
}

func (d *badDay) restartOne() {
	d.nodes.Node(0).Stop()
	time.Sleep(15 * time.Second)
	d.nodes.Node(0).StartEmpty()
}

func (d *badDay) freezeTwo(lasts time.Duration) {
	var clients []*redlock.Client
	for _, r := range d.replicas {
		clients = append(clients, r.client)
	}
	d.nodes.Node(0).Cut(clients...)
	d.nodes.Node(1).Cut(clients...)
	time.Sleep(lasts)
	d.nodes.Node(0).Heal(clients...)
	time.Sleep(600 * time.Millisecond)
	d.nodes.Node(1).Heal(clients...)
}

var (
	logSubject = regexp.MustCompile(`msg="[^"]*"( node=\S+)?`)
	otherAPI   = regexp.MustCompile(`schedule\.New|NewScheduler|Elector\.Term|clocks`)
)

// checkLog checks what a replica has logged since the last event.
func (d *badDay) checkLog(r *dayReplica, event string, warnings *regexp.Regexp) {
	text := r.log.String()[r.read:]
	r.read += len(text)
	d.Logf("%s, on %s:\n%s", event, r.name, text)
	seen := make(map[string]bool)
	for line := range strings.Lines(text) {
		_, line, _ = strings.Cut(line, " ")
		subject := logSubject.FindString(line)
		isWarning := strings.Contains(line, "level=WARN")
		switch {
		case seen[subject]:
			d.Errorf("%s: got a second line with %s", event, subject)
		case isWarning && !warnings.MatchString(subject):
			d.Errorf("%s: got an unexpected warning: %s", event, line)
		case len(line) > maxLine:
			d.Errorf("%s: got %d characters, want at most %d: %s", event, len(line), maxLine, line)
		case isWarning && !strings.Contains(line, " advice="), otherAPI.MatchString(line):
			d.Errorf("%s: got a line without advice that helps now: %s", event, line)
		}
		seen[subject] = true
	}
}

// Each event begins 3 s before a tick. With -v, the test prints the log.
func TestTheLogOfABadDay(t *testing.T) {
	t.Parallel()
	const (
		takeover = "may not have run|tick lost"
		outage   = takeover + "|node is failing|quorum lost|(lock|lease) lost|a run's result"
		loss     = outage + "|tick not run on this replica|tick missed"
	)
	events := []struct {
		name     string
		happen   func(*badDay)
		warnings string // matches all that are expected
	}{
		{"a first start", func(d *badDay) { d.wipe(0); d.start(); d.start() }, "^$"},
		{"a deploy", (*badDay).deploy, "tick lost"}, // Shutdown cancels an export
		{"a killed leader", (*badDay).killLeader, takeover},
		{"one node restarts", (*badDay).restartOne, "node is failing|node restarted"},
		{"two nodes freeze for 14 s", func(d *badDay) { d.freezeTwo(14 * time.Second) }, outage},
		{"two nodes freeze for 45 s", func(d *badDay) { d.freezeTwo(45 * time.Second) }, loss},
		{"all nodes restart", func(d *badDay) { d.wipe(15 * time.Second) }, loss + "|node restarted"},
	}
	for hook, elected := range map[string]bool{"Elector": true, "NewScheduler": false} {
		inElection(t, hook, func(e *election) {
			d := &badDay{election: e, elected: elected}
			for i, event := range events {
				begins := time.Duration(i)*5*time.Minute + 57*time.Second
				d.sleepUntil(begins)
				event.happen(d)
				d.sleepUntil(begins + 4*time.Minute)
				synctest.Wait()
				for _, r := range d.replicas {
					d.checkLog(r, event.name, regexp.MustCompile(event.warnings))
				}
			}
		})
	}
}
