package guardtest

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/sealed"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/redlock"
)

// wantNoAdmitAdvice checks for this long that no error, warning or log line advises admit.
func (r *replicated) wantNoAdmitAdvice(d time.Duration) {
	r.Helper()
	for range d / time.Second {
		ctx, cancel := context.WithTimeout(r.Context(), time.Second)
		l, err := r.Lock(ctx, "k")
		if err == nil {
			_ = l.Unlock(ctx) // the node may just have stopped voting
		}
		<-ctx.Done()
		cancel()
		node := r.Client.Nodes(r.Context())[0]
		texts := fmt.Sprintln(err, node.Err, node.Warnings, r.Log)
		if strings.Contains(strings.ToLower(texts), "admit") {
			r.Fatalf("got advice to admit the node, want none while that can be unsafe:\n%s", texts)
		}
	}
}

// wantNoAdmitAdviceFromCommand checks what "quorumlock nodes" would show about this server.
func (r *replicated) wantNoAdmitAdviceFromCommand(server *fakenode.Node) {
	r.Helper()
	cfg := redlock.Config{Prefix: "{shop}:"}
	sealed.Open(&cfg).ReadOnly = true
	node := processAt(r.Fake, viaSentinel{server.Address()}, cfg).Nodes(r.Context())[0]
	if texts := fmt.Sprint(node.Err, node.Warnings); strings.Contains(texts, "admit") {
		r.Errorf("the command advises to admit the node, want no such advice:\n%s", texts)
	}
}

// Sentinel promotes one of two Redis replicas, and then reconfigures the other servers one by one.
func TestNoTextAdvisesAdmitDuringAFailover(t *testing.T) {
	t.Parallel()
	t.Run("on the new primary", func(t *testing.T) {
		withReplicas(t, 2, func(r *replicated) {
			successor := r.promote(0)
			r.Close()
			r.restartWith(viaSentinel{successor.Address()})
			r.wantNoAdmitAdvice(15 * time.Second)
			successor.ShowReplicas(1, 0)
			r.wantNoAdmitAdvice(promotedQuarantine - 2*time.Second)
			r.wantNoAdmitAdviceFromCommand(successor)
			time.Sleep(20 * time.Second) // the third server never returns
			r.wantLogged("quorumlock admit", 1)
		})
	})
	t.Run("on the old primary", func(t *testing.T) {
		withReplicas(t, 2, func(r *replicated) {
			r.restartWith(viaSentinel{r.newAddress()})
			time.Sleep(time.Minute)
			r.primary.ShowReplicas(1, 0)
			r.wantNoAdmitAdvice(5 * time.Second)
			r.wantNoAdmitAdviceFromCommand(r.primary)
			r.primary.ShowReplicas(0, 0)
			r.wantNoAdmitAdvice(5 * time.Minute) // a failover can take any time
			r.wantNoAdmitAdviceFromCommand(r.primary)
			r.wantStop("follow docs/failovers.md#removing-redis-replicas")
		})
	})
}

func TestNoTextAdvisesAdmitDuringAWaitThatEndsByItself(t *testing.T) {
	t.Parallel()
	for name, begin := range map[string]func(*replicated){
		"a Redis replica was removed": func(r *replicated) { r.primary.ShowReplicas(0, 0) },
		"another client has a long MaxTTL": func(r *replicated) {
			processAt(r.Fake, r.primary.Address(), redlock.Config{Prefix: "{shop}:", MaxTTL: time.Hour})
		},
	} {
		t.Run(name, func(t *testing.T) {
			withReplicas(t, 1, func(r *replicated) {
				begin(r)
				r.wantNoAdmitAdvice(time.Minute)
				r.WantNoVote(r.try())
			})
		})
	}
}

// A deployment becomes standalone: the primary restarts, and its Redis replicas are gone.
func TestARestartWithoutRedisReplicasNamesRemediesThatWork(t *testing.T) {
	t.Parallel()
	for name, remedy := range map[string]func(*replicated){
		"set Config.TrustReplicas": func(r *replicated) {
			r.Close()
			r.Process = processAt(r.Fake, r.primary.Address(),
				redlock.Config{Prefix: "{shop}:", TrustReplicas: true})
		},
		"wait for MaxTTL, then admit": func(r *replicated) { r.WantErr(r.Client.Admit(r.Context())) },
	} {
		t.Run(name, func(t *testing.T) {
			withReplicas(t, 2, func(r *replicated) {
				for range 2 {
					r.primary.ShowReplicas(0, 0)
					r.primary.Restart()
					time.Sleep(2 * maxRecount)
					r.wantStop("will not end", "another restart does not help", name)
				}
				r.wantLogged("quorumlock admit", 0)
				remedy(r)
				r.awaitVote()
			})
		})
	}
}
