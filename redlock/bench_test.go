package redlock_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
)

// BenchmarkAppendfsync shows what the settings for TrustAOF cost a lock and its unlock on one
// server. The result depends on the disk of the temporary directory.
func BenchmarkAppendfsync(b *testing.B) {
	for _, policy := range []string{"everysec", "always"} {
		server := redisproc.ForTest(b, 1, redisproc.WithConfig("appendonly yes", "appendfsync "+policy))
		client := realclient.Admitted(b, realclient.Config("", redlock.DefaultTTL, server.Addrs()...))
		for _, callers := range []int{1, 64} {
			b.Run(fmt.Sprintf("appendfsync=%s/callers=%d", policy, callers), func(b *testing.B) {
				var started atomic.Int64
				var all sync.WaitGroup
				for caller := range callers {
					all.Go(func() {
						for name := fmt.Sprint(caller); started.Add(1) <= int64(b.N) && !b.Failed(); {
							lock, err := client.Lock(b.Context(), name)
							if err == nil {
								err = lock.Unlock(b.Context())
							}
							if err != nil {
								b.Error(err)
							}
						}
					})
				}
				all.Wait()
			})
		}
	}
}
