package status_test

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/sealed/wiring"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
)

// A statusLink reads histories in its own mode of ticks.lua, and counts the bytes of the replies.
type statusLink struct {
	*fakenode.Link
	mode  string
	bytes *atomic.Int64
}

func (l statusLink) Exec(ctx context.Context, batch *redisnode.Batch) error {
	var reads []*redisnode.Call
	for i, call := range batch.Calls {
		if at := slices.Index(call.Command.Own, any("brief")); at >= 0 {
			changed := *call.Command
			changed.Own = slices.Replace(slices.Clone(changed.Own), at, at+1, any(l.mode))
			batch.Calls[i].Command = &changed
			reads = append(reads, &batch.Calls[i])
		}
	}
	err := l.Link.Exec(ctx, batch)
	for _, read := range reads {
		l.bytes.Add(int64(len(read.Reply)))
	}
	return err
}

// reader returns a replica that is never started, and reads through a statusLink.
func (f *fixture) reader(mode string, bytes *atomic.Int64) *replica {
	var nodes []redisnode.Node
	for _, n := range f.nodes {
		nodes = append(nodes, statusLink{n.Link(), mode, bytes})
	}
	f.config.Identity = "reader"
	client, err := redlock.New(wiring.On(f.config, nodes, clock.System{}))
	must(f, err)
	f.Cleanup(func() { _ = client.Close() })
	s, err := schedule.New(client)
	must(f, err)
	p := &replica{Scheduler: s, t: f.T, client: client}
	f.Cleanup(p.stop)
	return p
}

// varies is a task with changing durations, whose every third tick fails unless it is rerun.
func varies(ctx context.Context, t schedule.Tick) error {
	var err error
	if t.At.Minute()%3 == 0 && !t.Rerun {
		err = errors.New("broken")
	}
	return takes(time.Duration(t.At.Minute()*7%11)*time.Second, err)(ctx, t)
}

func TestBriefHistoriesGiveTheSameMetricsAndPage(t *testing.T) {
	inBubble(t, func(f *fixture) {
		var briefBytes, wholeBytes atomic.Int64
		a, b := f.replica("web-1"), f.replica("web-2")
		brief, whole := f.reader("brief", &briefBytes), f.reader("results", &wholeBytes)
		for _, p := range []*replica{a, b, brief, whole} {
			p.add("varies", minutely, varies)
			p.add("quick", minutely, takes(time.Second, nil), schedule.WithAttempts(3))
			p.add("skips", minutely, takes(100*time.Second, nil))
			p.add("overlaps", minutely, takes(100*time.Second, nil),
				schedule.WithOverlap(schedule.OverlapAllow))
		}
		a.Start()
		b.Start()
		rerun := func() {
			_, err := schedule.Rerun(f.Context(), a.client, "varies", time.Unix(midnight+3*60, 0))
			must(f, err)
		}
		trigger := func() {
			_, err := schedule.Trigger(f.Context(), a.client, "quick")
			must(f, err)
		}
		pause := func() { must(f, schedule.Pause(f.Context(), a.client, "skips", "test")) }
		missRerun := func() {
			before := f.nodes[0].Snapshot()
			rerun()
			f.nodes[0].RestartFromSnapshot(before)
		}
		events := map[int]func(){2: trigger, 4: missRerun, 6: f.nodes[1].RestartEmpty,
			8: b.stop, 10: pause}
		for minute := range 13 {
			time.Sleep(time.Until(time.Unix(midnight+int64(minute)*60+17, 5e8)))
			get(f, status.Metrics(brief.Scheduler), "/").
				has(get(f, status.Metrics(whole.Scheduler), "/").Body.String())
			get(f, status.Page(brief.Scheduler), "/").
				has(get(f, status.Page(whole.Scheduler), "/").Body.String())
			if event := events[minute]; event != nil {
				event()
			}
		}
		get(f, status.Metrics(brief.Scheduler), "/").has(sample("run_limit_seconds", "quick", 2))
		if got, limit := briefBytes.Load(), wholeBytes.Load()*3/4; got >= limit {
			t.Errorf("the brief reads have %d bytes, want less than %d", got, limit)
		}
	})
}
