package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/quorumlock/quorumlock/integration/bench/internal/report"
)

// A growthScene is a service of a size, and the steps that are measured on it, in order.
type growthScene struct {
	name   string
	size   int    // the smaller one
	policy string // the servers' maxmemory-policy, if it matters
	setUp  func(*growthRig) error
	steps  []growthStep
	tries  int // how often the steps run, of which the cheapest counts; default 1
}

// A growthStep is one row of the table.
type growthStep struct {
	name  string
	limit float64 // for the ratio of commands
	do    func(*growthRig) error
}

const (
	linear   = 12 // the limit of a step whose work grows with the size
	constant = 2  // the limit of a step that does the same at each size

	operatorTries = 3
)

// growth is the suite of that name.
func growth(ctx context.Context, r *run) (report.Table, error) {
	t := report.Table{
		Title: "Cost at ten times the size",
		Method: fmt.Sprintf("Each scene runs at the sizes n and 10n, on %d new nodes. A step counts"+
			" all that happens until %v after its end. A step with the limit %d does the same at both"+
			" sizes. For an operator's call, the least of %d tries counts, which leaves out periodic work.",
			growthNodes, afterStep, constant, operatorTries),
		Columns: []report.Column{{Name: "step", Text: true}, {Name: "n"},
			{Name: "commands", Help: "at n and 10n, on all nodes, with those in scripts, and SQL."},
			{Name: "ratio"}, {Name: "limit", Help: "for that ratio; ! if it is exceeded."},
			{Name: "KB", Help: "that Redis receives and sends."}, {Name: "ratio"},
			{Name: "Redis ms", Help: "CPU time of the nodes."}, {Name: "ratio"},
			{Name: "Go ms", Help: "CPU time of the replicas and of the command."}, {Name: "ratio"}},
	}
	for _, scene := range slices.Concat(lockScenes, tickScenes, operatorScenes) {
		if !selects(r.only, scene.name) {
			continue
		}
		n := cmp.Or(r.jobs, scene.size)
		small, err := scene.measure(ctx, *r, n)
		if err != nil {
			return t, err
		}
		large, err := scene.measure(ctx, *r, 10*n)
		if err != nil {
			return t, err
		}
		for i, step := range scene.steps {
			t.Add(step.row(n, small[i], large[i])...)
		}
	}
	return t, nil
}

// measure returns the cost of each step at the size n.
func (s growthScene) measure(ctx context.Context, r run, n int) (costs []cost, err error) {
	r.progress("%s, n = %d", s.name, n)
	r.policy = cmp.Or(s.policy, r.policy)
	g := &growthRig{ctx: ctx, n: n}
	defer func() { err = errors.Join(err, g.close()) }()
	if err := g.start(&r); err != nil {
		return nil, err
	}
	if s.setUp != nil {
		if err := s.setUp(g); err != nil {
			return nil, fmt.Errorf("%s, n = %d: %w", s.name, n, err)
		}
	}
	// The replicas' periodic work can last for seconds, so a step's tries must not follow each other.
	costs = make([]cost, len(s.steps))
	for try := range max(s.tries, 1) {
		for i, step := range s.steps {
			c, err := g.costOf(step.do)
			if err != nil {
				return nil, fmt.Errorf("%s, n = %d: %w", step.name, n, err)
			}
			if try == 0 || c.commands < costs[i].commands {
				costs[i] = c
			}
		}
	}
	return costs, nil
}

func (s growthStep) row(n int, small, large cost) []string {
	limit := fixed(s.limit, 0)
	if large.commands > s.limit*small.commands {
		limit = "! " + limit
	}
	compare := func(a, b float64) []string {
		return []string{fixed(a, 0) + " / " + fixed(b, 0), fixed(b/a, 1)}
	}
	return slices.Concat([]string{s.name, fmt.Sprint(n)},
		compare(small.commands, large.commands), []string{limit},
		compare(small.bytes/1e3, large.bytes/1e3),
		compare(small.redisCPU*1e3, large.redisCPU*1e3), compare(small.goCPU*1e3, large.goCPU*1e3))
}
