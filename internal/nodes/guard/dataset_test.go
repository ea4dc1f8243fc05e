package guard_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/jobcommand"
	"github.com/quorumlock/quorumlock/internal/nodes/guard"
	"github.com/quorumlock/quorumlock/internal/protocol/command"
	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

var trustsAOF = guard.Settings{Guard: true, TrustAOF: true}

func TestAFlushDuringAnOperatorsAdmissionMakesItFail(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		c := newClient(t, service, server)
		c.route.afterNext(script.Admit, func(*redisnode.Batch) {
			time.Sleep(time.Millisecond)
			server.Flush()
		})
		wantIs(t, c.admit(), fault.ErrRestarted)
		wantQuarantine(t, c.vote("k"))
	})
}

func TestAWrongReplyIsNoVote(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		c := newClient(t, service, server)
		c.route.afterNext(script.Admit, func(b *redisnode.Batch) { b.Calls[0].Reply = "x1" })
		wantText(t, c.vote("first"), "invalid reply to an admission")

		wantNil(t, c.admit())
		c.route.afterNext(script.Acquire, func(b *redisnode.Batch) { b.Calls[0].Reply = "" })
		if c.vote("second") == nil {
			t.Error("an empty reply counts as a vote")
		}
	})
}

func TestTrustAOFAppliesIfAClientBeginsWithARenewal(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		holder := newClient(t, trustsAOF, server)
		wantNil(t, holder.admit())
		wantNil(t, holder.vote("handed on"))
		server.Restart()
		c := newClient(t, trustsAOF, server)
		wantNil(t, c.run(c.extend("handed on"))[0].Err)
		wantNil(t, c.vote("k"))
	})
}

// Redis rewrites the append-only file when CONFIG SET switches it on, and also when the file has
// grown. Only in the first case does the file lack writes until the rewrite has ended.
func TestTrustAOFWaitsForTheRewriteOfAFileThatWasSwitchedOff(t *testing.T) {
	type file struct {
		sync      redisinfo.Sync
		rewriting bool
	}
	off := file{sync: redisinfo.SyncLater}
	on := file{sync: redisinfo.SyncAlways}
	rewriting := file{sync: redisinfo.SyncAlways, rewriting: true}
	for name, row := range map[string]struct {
		beforeRestart []file
		want          func(*testing.T, error)
	}{
		"a restart during that rewrite":      {[]file{off, rewriting}, wantQuarantine},
		"a restart after that rewrite":       {[]file{off, rewriting, on}, wantNil},
		"a restart during a routine rewrite": {[]file{rewriting}, wantNil},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, server *fakenode.Node) {
				c := newClient(t, trustsAOF, server)
				wantNil(t, c.admit())
				for _, f := range row.beforeRestart {
					c.route.describe = func(s *redisinfo.ServerInfo) {
						s.Sync, s.RewritePending = f.sync, f.rewriting
					}
					time.Sleep(time.Minute) // so the health check reads the settings again
					wantNil(t, c.check())
				}
				c.route.describe = nil
				server.Restart()
				row.want(t, c.check())
			})
		})
	}
}

// Before Redis 7.0, INFO does not show whether a process has replicated another's data.
func TestAClientWithoutTrustAOFWaitsAfterARestartOfAnOldRedis(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		trusting, careful := newClient(t, trustsAOF, server), newClient(t, service, server)
		careful.route.describe = func(s *redisinfo.ServerInfo) { s.Replicated = "" }
		wantNil(t, trusting.admit())
		wantNil(t, careful.check())
		time.Sleep(time.Second)
		server.Restart()
		wantNil(t, trusting.check())
		wantQuarantine(t, careful.check())
	})
}

func TestAPromotedServerThatAllowsOnlyInfoReplicationVotes(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		c := newClient(t, service, server.FailOver())
		c.route.describeErr = errorReply(infoDenied)
		wantQuarantine(t, c.check())
		time.Sleep(time.Minute)
		wantNil(t, c.vote("k"))
	})
}

func TestAMigrationWritesNoRecordWithoutTheGuard(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		server.Refuse("ASK 1 127.0.0.1:7001", script.Acquire.Name)
		wantText(t, newClient(t, unguarded, server).vote("k"), "ASK")
		wantKeys(t, server)
	})
}

func TestAClaimInTheBatchDoesNotHideThatTheClockWasSetBack(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		c := newClient(t, service, server)
		wantQuarantine(t, c.check())
		server.StepClock(-time.Hour)
		synctest.Wait()
		const leave = false
		claim := new(command.AcquireBuffer)
		c.commands.Acquire(claim, "job", new("owner"), maxTTL, new(uint64(1)))
		jobcommand.NewBuilder(c.commands).AsClaim(claim, maxTTL, server.Now().UnixMilli(),
			time.Hour, leave)
		c.run(c.acquire("k"), redisnode.Call{Guarded: true, Command: &claim.Command})
		time.Sleep(maxTTL)
		wantNil(t, c.vote("k"))
	})
}

// A new replication ID makes the guard repeat a vote. With a single node, it forgets a step as soon
// as it has attributed the step to the local clock, so the next reply shows none.
func TestARepeatedVoteDoesNotCountIfAnyOfItsRepliesShowedAClockStep(t *testing.T) {
	for name, disturb := range map[string]func(*client, *fakenode.Node){
		"before the first reply": func(c *client, server *fakenode.Node) {
			server.StepClock(time.Second)
			c.route.afterNext(script.Admit, func(*redisnode.Batch) { synctest.Wait() })
		},
		"before the second reply": func(c *client, server *fakenode.Node) {
			c.route.afterNext(script.Admit, func(*redisnode.Batch) { server.StepClock(time.Second) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, server *fakenode.Node) {
				c := newClient(t, service, server)
				wantNil(t, c.admit())
				server.ChangeReplicationID()
				disturb(c, server)
				wantText(t, c.vote("k"), "its clock was stepped")
			})
		})
	}
}

func TestAResentBatchDoesNotCountIfItsFirstCopyShowedAClockStep(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		c := newClient(t, service, server)
		wantNil(t, c.admit())
		server.StepClock(time.Second)
		server.ShowReplicas(1, 0) // so an admission follows the vote, and finds the connection broken
		c.route.afterNext(script.Acquire, func(*redisnode.Batch) { server.Faults().Down(true) })
		batch := &redisnode.Batch{Calls: []redisnode.Call{c.acquire("k")}}
		wantIs(t, c.Run(t.Context(), batch), fault.Unreachable)
		synctest.Wait()
		server.Faults().Clear()
		wantNil(t, c.Run(t.Context(), batch))
		wantText(t, batch.Calls[0].Err, "its clock was stepped")
	})
}

// The reply to the first request takes 2 s, so its backoff is over when it arrives.
func TestASlowRefusalDoesNotEndTheBackoffOfALaterOne(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		c := newClient(t, service, server)
		refusal, err := script.ParseAcquire(c.run(c.acquire("slow"))[0].Reply)
		wantNil(t, err)
		sentAt := clock.System{}.Now().Mono
		time.Sleep(2 * time.Second)
		wantQuarantine(t, c.CheckVote("slow", refusal, sentAt))
		wantQuarantine(t, c.vote("later"))
		wantQuarantine(t, c.KeyErr("later"))
	})
}

func TestALateReplyToAHealthCheckDoesNotUndoAnOperatorsAdmission(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		c := newClient(t, service, server)
		c.route.afterNext(script.Admit, func(*redisnode.Batch) {
			time.Sleep(time.Millisecond)
			wantNil(t, c.admit())
		})
		wantNil(t, c.check())
	})
}

// The circuit breaker can forget the dataset at any moment, as when it probes the node after a
// freeze of the process.
func TestAVoteSurvivesADatasetThatIsForgottenAfterItsHandshake(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		c := newClient(t, service, server)
		wantNil(t, c.admit())
		c.route.onKeyProbe = c.ForgetDataset
		wantNil(t, c.vote("k"))
	})
}
