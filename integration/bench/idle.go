package main

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/integration/bench/internal/report"
	"github.com/quorumlock/quorumlock/integration/internal/sleep"
	"github.com/quorumlock/quorumlock/schedule"
)

// idle is the suite of that name. A client uses the first node, and a service the second.
func idle(ctx context.Context, r *run) (report.Table, error) {
	replicas, jobs, d := cmp.Or(r.replicas, 3), cmp.Or(r.jobs, 10), cmp.Or(r.duration, 5*time.Minute)
	t := report.Table{
		Title:  "Commands of idle processes",
		Method: fmt.Sprintf("One node counts its commands for %v, while no tick is due.", d),
		Columns: []report.Column{{Name: "case", Text: true},
			{Name: "commands/day", Help: "including those inside scripts."}, {Name: "script calls/day"}},
	}
	client, err := r.libraries[0].Open(ctx, r.nodes[:1].Addrs(), nil)
	if err != nil {
		return t, err
	}
	defer client.Close()
	daily := gocron.CronJob(fmt.Sprintf("0 %d * * *", (time.Now().UTC().Hour()+12)%24), false)
	for i := range replicas {
		s, client, err := startScheduler(r.nodes[1:2].Addrs(), i, schedule.WithLocation(time.UTC))
		if err != nil {
			return t, err
		}
		defer stopScheduler(ctx, s, client)
		for job := range jobs {
			if _, err := s.Add(fmt.Sprint("job ", job), daily,
				func(context.Context, schedule.Tick) error { return nil }); err != nil {
				return t, err
			}
		}
	}
	sleep.For(ctx, min(d, 35*time.Second)) // the work after a start ends
	if err := resetCommandStats(ctx, r.nodes); err != nil {
		return t, err
	}
	sleep.For(ctx, d)
	perDay := func(n int64) string { return fixed(float64(n)*24/d.Hours(), 0) }
	for i, label := range []string{"a client", fmt.Sprintf("%d jobs on %d replicas", jobs, replicas)} {
		calls, err := readCommandStats(ctx, r.nodes[i:i+1])
		if err != nil {
			return t, err
		}
		calls["config"]-- // the reset
		r.progress("%s: %v", label, calls)
		var total int64
		for _, n := range calls {
			total += n
		}
		t.Add(label, perDay(total), perDay(calls["evalsha"]+calls["eval"]))
	}
	return t, nil
}
