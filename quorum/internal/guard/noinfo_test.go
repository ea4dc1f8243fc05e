package guard_test

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

const (
	infoDenied   = "NOPERM this user has no permissions to run the 'info' command"
	recordDenied = errorReply("NOPERM this user has no permissions to access the 'ql:noinfo' key")
	loading      = "LOADING Redis is loading the dataset in memory"
)

// denyRecord imitates an ACL that forbids the key ql:noinfo.
func denyRecord(server *fakenode.Node) func(*redisnode.Batch) {
	return failRecord(server, recordDenied)
}

// failRecord makes each script fail that would store the key ql:noinfo.
func failRecord(server *fakenode.Node, reply errorReply) func(*redisnode.Batch) {
	return func(batch *redisnode.Batch) {
		for i := range batch.Calls {
			if call := &batch.Calls[i]; call.Command.Words()[0] == "ql:noinfo" {
				call.Reply, call.Err = "", reply
				server.Delete("ql:noinfo")
			}
		}
	}
}

func TestAUserWithoutInfoAndItsRecordVotesUntilItMayStoreTheRecord(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		server.Refuse(infoDenied, "info")
		c := newClient(t, service, server)
		c.route.after = denyRecord(server)
		wantNil(t, c.vote("first"))
		wantCalls(t, server, script.Admit, 1, func() { wantNil(t, c.check()) })

		c.route.after = nil
		wantNil(t, c.check())
		server.Flush()
		wantQuarantine(t, c.vote("second"))
	})
}

func TestAUserThatLosesTheRightToItsRecordGoesOnWithoutAGuard(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		server.Refuse(infoDenied, "info")
		c := newClient(t, service, server)
		wantNil(t, c.vote("first"))
		server.Flush()
		c.route.after = denyRecord(server)
		wantCalls(t, server, script.Acquire, 1, func() { c.run(c.acquire("needs the record")) })
		wantNil(t, c.vote("second"))
		if c.WasAdmitted() {
			t.Error("the node counts as admitted, so each read would take it for flushed")
		}
	})
}

// checkWhileLoading runs a health check while a server that refuses INFO loads its data.
func checkWhileLoading(c *client, server *fakenode.Node) {
	c.t.Helper()
	server.Refuse(loading, "info", script.Admit.Name)
	_ = c.check() // what matters is the state after the load
	server.Refuse(infoDenied, "info")
	server.Refuse("", script.Admit.Name)
}

func TestAHealthCheckDuringALoadDoesNotTurnOffTheGuardOfAUserWithoutInfo(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		server.Refuse(infoDenied, "info")
		c := newClient(t, service, server)
		wantNil(t, c.vote("first"))
		server.RestartEmpty()
		checkWhileLoading(c, server)
		wantQuarantine(t, c.vote("second"))
	})
}

// Without a guard, no vote runs an admission, so none would clear a stored refusal.
func TestAnUnguardedNodeThatVotesAgainIsNotReportedAsLoading(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		server.Refuse(infoDenied, "info")
		c := newClient(t, service, server)
		c.route.after = denyRecord(server)
		wantNil(t, c.vote("first"))
		c.route.after = nil
		server.Restart()
		checkWhileLoading(c, server)
		wantNil(t, c.vote("second"))
		wantNil(t, c.CachedReport(nil).Err)
	})
}

func TestOnlyANodeThatNeverStoredItsRecordMayLackACommandOfTheScript(t *testing.T) {
	const unknown = errorReply("ERR Unknown Redis command called from script")
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		server.Refuse(infoDenied, "info")
		c := newClient(t, service, server)
		c.route.after = failRecord(server, unknown)
		wantNil(t, c.vote("without a guard"))

		c.route.after = nil
		wantNil(t, c.check())
		c.route.after = failRecord(server, unknown)
		wantIs(t, c.check(), unknown)
	})
}

func TestANewNodeIsQuarantinedIfItsErrorDoesNotSayThatInfoIsDenied(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		server.Refuse("ERR rate limit exceeded", "info")
		wantQuarantine(t, newClient(t, service, server).vote("k"))
	})
}

func TestAUserThatGetsInfoLateLearnsOfMissingRedisReplicas(t *testing.T) {
	inBubble(t, func(t *testing.T, server *fakenode.Node) {
		server.ShowReplicas(2, 0)
		server.Refuse(infoDenied, "info")
		c := newClient(t, service, server)
		wantNil(t, c.vote("first"))
		server.Refuse("", "info")
		wantQuarantine(t, c.check())
		wantNil(t, c.admit())

		server.ShowReplicas(0, 0)
		time.Sleep(11 * time.Second)
		wantText(t, c.check(), mayBePromoted)
	})
}

func TestAnUnclearFirstContactDoesNotWeakenTheGuard(t *testing.T) {
	for name, disturb := range map[string]func(*redisnode.Batch){
		"the second INFO fails for another reason": func(batch *redisnode.Batch) {
			batch.ReplicationErr = errorReply(loading)
		},
		"a proxy returns the reply to another request": func(batch *redisnode.Batch) {
			batch.Calls[0].Reply = "f 3"
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, server *fakenode.Node) {
				server.Refuse(infoDenied, "info")
				c := newClient(t, service, server)
				c.route.afterNext(script.Admit, disturb)
				wantText(t, c.vote("k"), "not usable: INFO")
				wantKeys(t, server)
			})
		})
	}
}

// A request has found INFO refused. Before it gets the reply about ql:noinfo, the operator allows
// INFO, and a health check starts the quarantine of the full guard.
func TestALateReplyWithoutInfoDoesNotEndAQuarantine(t *testing.T) {
	for name, denied := range map[string]bool{"record stored": false, "record denied": true} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, server *fakenode.Node) {
				server.Refuse(infoDenied, "info")
				c := newClient(t, service, server)
				c.route.after = func(batch *redisnode.Batch) {
					if len(batch.Calls) == 0 || batch.Calls[0].Command.Words()[0] != "ql:noinfo" {
						return
					}
					c.route.after = nil
					server.Refuse("", "info")
					wantQuarantine(t, c.check())
					if denied {
						c.route.after = denyRecord(server)
						c.route.after(batch)
					}
				}
				wantIs(t, c.vote("k"), redisnode.ErrRestarted)
				time.Sleep(time.Second) // for the backoff
				wantQuarantine(t, c.vote("k"))
			})
		})
	}
}
