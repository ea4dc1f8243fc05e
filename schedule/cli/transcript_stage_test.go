package cli

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/google/uuid"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/sealed"
	"github.com/quorumlock/quorumlock/internal/sealed/wiring"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/logtest"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	statuspage "github.com/quorumlock/quorumlock/schedule/status"
)

// A stage has the nodes and replicas of one scene, and writes its transcript.
type stage struct {
	*testing.T
	nodes      []*fakenode.Node
	replicas   []*sceneReplica
	transcript strings.Builder
	logLevel   slog.Level
	scrapes    *scrapes // nil unless the alerts are tested
}

// A sceneReplica is a process with a scheduler of Locker.NewScheduler.
type sceneReplica struct {
	name       string
	links      []*fakenode.Link
	handlers   statuspage.LockerHandlers
	log        output
	lockErrors output
	stop       func()

	stopped, killed bool
}

// An output is a buffer that remembers how much of it the transcript has.
type output struct {
	logtest.Buffer
	read int
}

func (o *output) unread() string {
	text := o.String()[o.read:]
	o.read += len(text)
	return text
}

func newStage(t *testing.T, nodes int) *stage {
	s := &stage{T: t}
	s.sleepUntil("02:50:00")
	for i := range nodes {
		s.nodes = append(s.nodes, fakenode.New(fmt.Sprintf("127.0.0.%d:6379", i+1)))
	}
	return s
}

func (s *stage) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// majority returns as many nodes as must fail to stop the jobs.
func (s *stage) majority() []*fakenode.Node { return s.nodes[:len(s.nodes)/2+1] }

// wire connects cfg to the nodes. Each has another delay, so they always answer in the same order.
func (s *stage) wire(cfg redlock.Config) (redlock.Config, []*fakenode.Link) {
	var links []*fakenode.Link
	var nodes []redisnode.Node
	for i, n := range s.nodes {
		link := n.Link()
		link.Faults().DelayReplies(fakenode.Fixed(time.Duration(10+i) * time.Microsecond))
		links = append(links, link)
		nodes = append(nodes, link)
	}
	return wiring.On(cfg, fakenode.Connected(nodes), clock.System{}), links
}

// connect returns the client of a replica.
func (s *stage) connect(p *sceneReplica) *redlock.Client {
	options := &slog.HandlerOptions{Level: s.logLevel, ReplaceAttr: stableAttr}
	cfg, links := s.wire(
		redlock.Config{Identity: p.name, Logger: slog.New(slog.NewTextHandler(&p.log, options))})
	p.links = links
	client, err := redlock.New(cfg)
	s.must(err)
	return client
}

// start starts a replica with the given jobs.
func (s *stage) start(name string, jobs ...sceneJob) *sceneReplica {
	p := &sceneReplica{name: name}
	client := s.connect(p)
	locker, err := schedule.NewLocker(client)
	s.must(err)
	p.handlers = statuspage.ForLocker(locker)
	scheduler, err := locker.NewScheduler(gocron.WithLocation(time.UTC))
	s.must(err)
	listeners := gocron.WithEventListeners(gocron.AfterLockError(
		func(_ uuid.UUID, _ string, err error) { fmt.Fprintln(&p.lockErrors, err) }))
	for _, j := range jobs {
		_, err := scheduler.NewJob(j.definition(), gocron.NewTask(j.run),
			append([]gocron.JobOption{gocron.WithName(j.name), listeners}, j.options...)...)
		s.must(err)
	}
	scheduler.Start()
	p.stop = sync.OnceFunc(func() {
		p.stopped = true
		_ = scheduler.Shutdown() // both can fail on a replica that is cut off
		_ = client.Close()
	})
	s.Cleanup(p.stop)
	s.replicas = append(s.replicas, p)
	return p
}

// running starts a replica, and leaves out what the scene "first-start" shows.
func (s *stage) running(name string, jobs ...sceneJob) *sceneReplica {
	s.at("02:51:10", name+" is running")
	p := s.start(name, jobs...)
	s.sleepUntil("02:52:00")
	p.log.unread()
	return p
}

// kill ends the process for the nodes and for the transcript.
func (p *sceneReplica) kill() {
	p.killed = true
	for _, link := range p.links {
		link.Faults().Partition(true)
	}
	p.stop()
}

// sleepUntil waits until a time of the day, such as "03:00:00". A fraction of a second keeps the
// durations that follow from it away from the edge of their rounding.
func (s *stage) sleepUntil(timeOfDay string) {
	until, err := time.Parse(time.DateTime, "2000-01-01 "+timeOfDay)
	s.must(err)
	if s.scrapes != nil {
		s.scrapes.collectUntil(until, s.replicas)
	}
	synctest.Sleep(time.Until(until))
}

// at waits until a time, writes what the replicas have said meanwhile, and begins the next step.
func (s *stage) at(timeOfDay, event string) {
	s.sleepUntil(timeOfDay)
	for _, p := range s.replicas {
		if !p.killed {
			s.section("log of "+p.name, groupByJob(p.log.unread()))
			first, _, _ := strings.Cut(p.lockErrors.unread(), "\n")
			s.section("first error for AfterLockError on "+p.name, first)
		}
	}
	fmt.Fprintf(&s.transcript, "\n===== %s %s\n", time.Now().UTC().Format(time.TimeOnly), event)
}

// look writes what a replica serves at a time: its health, its page, and the pages of some jobs.
func (s *stage) look(timeOfDay string, p *sceneReplica, jobs ...string) {
	s.at(timeOfDay, "the operator looks at "+p.name)
	if s.scrapes != nil {
		s.scrapes.looks = append(s.scrapes.looks, time.Now())
	}
	page := p.handlers.Page(statuspage.WithControls(
		func(*http.Request, string, string) bool { return true }))
	s.section("page", pageText(serve(page, "/").Body.String()))
	for _, job := range jobs {
		s.section("page of "+job, pageText(serve(page, "/?job="+url.QueryEscape(job)).Body.String()))
	}
	health := serve(p.handlers.Health(), "/")
	s.section(fmt.Sprint("/healthz: status ", health.Code), health.Body.String())
}

func serve(h http.Handler, target string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, target, nil))
	return w
}

// command runs the command, and writes its output.
func (s *stage) command(args ...string) {
	got, line := s.call(args...), "quorumlock"
	for _, arg := range args {
		line += " " + shellQuote(arg)
	}
	s.section(fmt.Sprintf("%s: exit status %d", line, got.status), got.out)
}

// call runs the command. The field out of its result has both streams.
func (s *stage) call(args ...string) result {
	connect := func(cfg redlock.Config) (*redlock.Client, error) {
		cfg.Addrs = nil
		cfg, _ = s.wire(cfg)
		sealed.Open(&cfg).ReadOnly = true
		return redlock.New(cfg)
	}
	var addrs []string
	for _, n := range s.nodes {
		addrs = append(addrs, n.Name())
	}
	var out, errs strings.Builder
	flags := []string{"-addrs", strings.Join(addrs, ","), "-prefix", ""}
	status := runWith(s.Context(), connect, append(flags, args...), &out, io.MultiWriter(&out, &errs))
	return result{status, out.String(), errs.String()}
}

// section adds a text to the transcript, unless it is empty.
func (s *stage) section(title, text string) {
	if text != "" {
		fmt.Fprintf(&s.transcript, "\n--- %s\n%s\n", title, stableText(strings.TrimSpace(text)))
	}
}
