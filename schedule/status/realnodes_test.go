//go:build unix

package status_test

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
)

func realReplica(tb testing.TB, addrs []string) *replica {
	p := unmanagedReplica(tb, addrs)
	tb.Cleanup(func() { p.stop(); _ = p.client.Close() })
	return p
}

// unmanagedReplica returns a replica that the caller must shut down, so that it can be freed early.
func unmanagedReplica(tb testing.TB, addrs []string) *replica {
	client, err := redlock.New(redlock.Config{Addrs: addrs, Identity: "billing-6c9d7f4b-h2vq8:1",
		DisableRestartGuard: true, Logger: slog.New(slog.DiscardHandler)})
	must(tb, err)
	p := &replica{t: tb, client: client}
	p.Scheduler, err = schedule.New(client)
	must(tb, err)
	return p
}

func TestPasswordsAreNeverShown(t *testing.T) {
	t.Parallel()
	addrs := redisproc.ForTest(t, 3, redisproc.WithPassword("hunter2")).Addrs()
	a := realReplica(t, []string{"redis://:hunter2@" + addrs[0], "redis://default:hunter2@" + addrs[1],
		"redis://:hunter3@" + addrs[2]})
	a.Start()
	for deadline := time.Now().Add(time.Minute); ; <-time.After(100 * time.Millisecond) {
		get(t, status.Metrics(a.Scheduler), "/").has(addrs...).lacks("hunter")
		text := get(t, status.Page(a.Scheduler), "/").has(addrs...).lacks("hunter").Body.String() +
			get(t, status.Health(a.Scheduler), "/").Body.String()
		if strings.Contains(text, "refused the password") && strings.Contains(text, "ok: 2 of 3") {
			return
		}
		if t.Failed() || time.Now().After(deadline) {
			t.Fatalf("want two nodes that vote and one that refuses the password, got %s", text)
		}
	}
}
