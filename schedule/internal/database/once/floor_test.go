package once_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/sealed/wiring"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// clientOn returns a client of the given nodes, and a function that cuts it off.
func (s *service) clientOn(id string, nodes []*fakenode.Node) (_ *redlock.Client, cut func()) {
	var links []redisnode.Node
	for _, n := range nodes {
		links = append(links, n.Link())
	}
	cfg := redlock.Config{Identity: id, Logger: slog.New(slog.NewTextHandler(s, nil))}
	c, err := redlock.New(wiring.On(cfg, links, clock.System{}))
	s.must(err)
	s.Cleanup(func() { _ = c.Close() })
	return c, func() {
		for _, link := range links {
			link.(*fakenode.Link).Faults().Partition(true)
		}
	}
}

// The node keeps the floor of its wrong clock, so the tick's token is far ahead of its claim.
func TestACrashedRunIsRepeatedSoonAfterANodesClockWasCorrected(t *testing.T) {
	inBubble(t, func(s *service) {
		nodes := []*fakenode.Node{fakenode.New("a:1"), fakenode.New("b:1"), fakenode.New("c:1")}
		nodes[2].Faults().DelayReplies(fakenode.Fixed(time.Millisecond)) // the others decide tokens
		until(30)
		var crashed atomic.Bool
		for i := range 2 {
			c, cut := s.clientOn(fmt.Sprint("web-", i), nodes)
			s.startDistant(c, 0, func(ctx context.Context, _ schedule.Tick) error {
				if crashed.Swap(true) {
					return nil
				}
				cut()
				<-ctx.Done()
				return errBroken
			})
		}
		until(55)
		nodes[0].StepClock(50 * time.Minute)
		until(57)
		nodes[0].StepClock(-50 * time.Minute)
		until(61)
		for len(s.callsOf("bill")) < 2 && time.Now().Before(minute(120)) {
			time.Sleep(time.Second)
		}
		if took := time.Since(minute(61)); took > time.Minute {
			s.Errorf("the second attempt began after %v, want at most a minute", took)
		}
	})
}
