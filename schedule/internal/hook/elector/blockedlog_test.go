package elector_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

// A blockedLog accepts no line of the Elector until it is closed. With a blocked writer, the other
// lines would wait for slog's mutex, which stops virtual time.
type blockedLog <-chan struct{}

func (l blockedLog) Enabled(context.Context, slog.Level) bool { return true }
func (l blockedLog) WithAttrs([]slog.Attr) slog.Handler       { return l }
func (l blockedLog) WithGroup(string) slog.Handler            { return l }

func (l blockedLog) Handle(_ context.Context, r slog.Record) error {
	if strings.HasPrefix(r.Message, "schedule:") {
		<-l
	}
	return nil
}

func TestATermEndsWhileTheLogBlocks(t *testing.T) {
	t.Parallel()
	inElection(t, "plain", func(e *election) {
		e.config.Logger = slog.New(blockedLog(e.Context().Done()))
		leader := e.join()
		term, cancel := leader.Term(context.Background())
		defer cancel()
		e.ok(term.Err())
		e.cut(leader)
		time.Sleep(redlock.DefaultTTL)
		if term.Err() == nil {
			e.Error("the term has outlived its lease")
		}
	})
}
