package status_test

import (
	"context"
	"fmt"
	"html"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// A rig is three nodes in virtual time, which begins on 1 January 2000 at 00:00:01 UTC.
type rig struct {
	*testing.T
	nodes  []*fakenode.Node
	config redlock.Config

	newNodes bool // replicas wait for the restart guard, as at a first start
}

func inBubble(t *testing.T, test func(r *rig)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { test(newRig(t)) })
}

// newRig must be called in a new bubble.
func newRig(t *testing.T) *rig {
	time.Sleep(time.Second)
	r := &rig{T: t, config: redlock.Config{Logger: slog.New(slog.DiscardHandler)}}
	for i := range 3 {
		r.nodes = append(r.nodes, fakenode.New(fmt.Sprintf("node-%d:6379", i)))
	}
	return r
}

type replica struct {
	*schedule.Scheduler
	t      testing.TB
	client *redlock.Client
	links  []*fakenode.Link
}

// replica makes one that is not started yet.
func (r *rig) replica(name string, opts ...schedule.Option) *replica {
	p := &replica{t: r.T}
	var nodes []quorum.Node
	for _, n := range r.nodes {
		link := n.Link()
		nodes, p.links = append(nodes, link), append(p.links, link)
	}
	r.config.Identity = name
	client, err := bridge.NewClient(r.config, nodes, clock.System{})
	must(r, err)
	p.client = client.(*redlock.Client)
	p.client.Nodes(r.Context())
	if !r.newNodes {
		bridge.Engine(client).Admit(r.Context(), 1<<len(nodes)-1)
	}
	p.Scheduler, err = schedule.New(p.client, opts...)
	must(r, err)
	r.Cleanup(func() {
		p.stop()
		_ = p.client.Close()
		time.Sleep(time.Minute) // for messages to frozen nodes
	})
	return p
}

func (p *replica) stop() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = p.Shutdown(ctx)
}

type task = func(context.Context, schedule.Tick) error

func (p *replica) add(name, crontab string, run task, opts ...schedule.JobOption) {
	p.t.Helper()
	_, err := p.Add(name, gocron.CronJob(crontab, false), run, opts...)
	must(p.t, err)
}

const minutely, nightly = "* * * * *", "0 3 * * *"

// takes is a task that ends with err after d.
func takes(d time.Duration, err error) task {
	return func(ctx context.Context, _ schedule.Tick) error {
		if d == 0 {
			return err // see clock.Ahead
		}
		select {
		case <-time.After(d):
		case <-ctx.Done():
		}
		return err
	}
}

// freeze makes the first so many nodes silent, and the others answer.
func (r *rig) freeze(nodes int) {
	for i, n := range r.nodes {
		n.Faults().Partition(i < nodes)
	}
}

// until lets time pass until a time of the first day.
func (r *rig) until(clock string) {
	at, err := time.Parse(time.DateTime, "2000-01-01 "+clock)
	must(r, err)
	time.Sleep(time.Until(at))
	synctest.Wait()
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// An answer is a response, with ways to check it.
type answer struct {
	*httptest.ResponseRecorder
	t testing.TB
}

// send makes a request. headers are names and values in turns.
func send(t testing.TB, h http.Handler, method, target, form string, headers ...string) answer {
	r := httptest.NewRequest(method, "http://127.0.0.1"+target, strings.NewReader(form))
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return answer{w, t}
}

func get(t testing.TB, h http.Handler, target string, headers ...string) answer {
	return send(t, h, http.MethodGet, target, "", headers...)
}

func (a answer) is(code int) answer {
	a.t.Helper()
	if a.Code != code {
		a.t.Errorf("got status %d, want %d: %.300s", a.Code, code, a.Body)
	}
	return a
}

var tag = regexp.MustCompile(`<[^>]*>`)

// says checks the text that a reader sees.
func (a answer) says(want ...string) answer {
	a.t.Helper()
	words := strings.Fields(html.UnescapeString(tag.ReplaceAllString(a.Body.String(), "")))
	return a.contains(strings.Join(words, " "), want)
}

// has checks the body as it is.
func (a answer) has(want ...string) answer {
	a.t.Helper()
	return a.contains(a.Body.String(), want)
}

func (a answer) contains(text string, want []string) answer {
	a.t.Helper()
	for _, part := range want {
		if !strings.Contains(text, part) {
			a.t.Errorf("want %q in:\n%.4000s", part, text)
		}
	}
	return a
}

func (a answer) lacks(unwanted ...string) answer {
	a.t.Helper()
	for _, part := range unwanted {
		if i := strings.Index(a.Body.String(), part); i >= 0 {
			a.t.Errorf("got %.200q, want no %q", a.Body.String()[i:], part)
		}
	}
	return a
}
