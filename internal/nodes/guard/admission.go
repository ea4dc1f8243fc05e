package guard

import (
	"context"
	"errors"
	"fmt"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/nodes/guard/dataset"
	"github.com/quorumlock/quorumlock/internal/protocol/command"
	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

var errBadAdmission = errors.New("invalid reply to an admission")

// An infoReply is a reply to INFO, and the time at which INFO was sent. An admission may use the
// reply only right after it arrived. The zero value means that there is no reply.
type infoReply struct {
	state  redisinfo.Replication
	err    error
	at     clock.Reading
	server string // the address that answered, if the node can move between servers

	allConnected bool           // the node's Redis Cluster lists no other servers than those in state
	origin       dataset.Origin // of the dataset in state; see Guard.withOrigin
}

// infoOf returns the reply to the INFO that ended a batch.
func infoOf(b *redisnode.Batch) infoReply {
	return infoReply{state: redisinfo.ParseReplication(b.Replication), err: b.ReplicationErr,
		at: b.Sent, server: b.Server}
}

// admit runs an admission, which determines when a dataset may start to vote. The argument info is
// the reply to INFO that identifies the dataset. If that argument is empty, admit sends INFO first.
//
// A node that is a Redis Cluster may have fewer servers connected than ql:node records. After the
// admission, admit then asks the cluster whether the missing servers have left the shard. If so, a
// second admission lowers the number in ql:node; see readMembers.
func (g *Guard) admit(ctx context.Context, mode string, info infoReply) (refusal, err error) {
	defer g.afterAdmission()
	if g.settings.ReadOnly && mode != dataset.ModeOperator {
		mode = dataset.ModeReadOnly
	}
	refusal, err = g.admitDataset(ctx, mode, info)
	if err == nil && mode == dataset.ModeNormal && g.startMembersCheck() {
		if info, err = g.readMembers(ctx); err == nil && info.allConnected {
			refusal, err = g.admitDataset(ctx, mode, info)
		}
	}
	return g.withOutlook(ctx, refusal), err
}

// admitDataset is admit without the check for servers that have left a Redis Cluster.
func (g *Guard) admitDataset(
	ctx context.Context, mode string, info infoReply,
) (refusal, err error) {
	for range 3 { // the dataset can change between INFO and the admission
		if info.state.Identity == "" && info.err == nil {
			if info, refusal, err = g.readInfo(ctx, mode); refusal != nil || err != nil {
				return refusal, err
			}
		}
		if info, refusal, err = g.withOrigin(ctx, info); refusal != nil || err != nil {
			return refusal, err
		}
		if info.err != nil {
			return g.admitWithoutInfo(info.err), nil
		}
		if refusal := g.checkPrimary(info.state); refusal != nil {
			return g.refuse(refusal), nil
		}
		admission := g.admission(mode, info)
		admission.Listed, refusal, err = g.listedServers(ctx, info.state)
		switch {
		case err != nil:
			return nil, err
		case refusal == fault.ErrRestarted:
			info = infoReply{}
			continue
		case refusal != nil:
			return g.refuse(refusal), nil
		}
		batch, err := g.sendAdmission(ctx, info.server, admission)
		if err != nil {
			return nil, err
		}
		if redisinfo.ParseReplication(batch.Replication).Identity == info.state.Identity {
			g.mu.Lock()
			g.server = batch.Server
			g.mu.Unlock()
			return g.handleAdmission(ctx, mode, info, &batch.Calls[0])
		}
		info = infoOf(batch)
	}
	return g.refuse(fault.ErrRestarted), nil
}

// admitWithoutInfo ends an admission whose INFO has failed.
func (g *Guard) admitWithoutInfo(reply error) (refusal error) {
	refusal = dataset.InfoRefusal(reply, redisnode.DeniesInfo(reply))
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.state.ObserveNoInfo(refusal, redisnode.IsTestServerReply(reply))
}

// checkPrimary returns a refusal if the server in state must not be admitted.
func (g *Guard) checkPrimary(state redisinfo.Replication) (refusal error) {
	if refusal := dataset.CheckPrimary(state, g.info.cached().details); refusal != nil {
		return refusal
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	j := g.state.ObservePrimary(g.now(), state.Identity)
	g.disconnect(j.Disconnect)
	return j.Refusal
}

// admission returns the arguments for admitting the dataset in info, apart from Listed.
func (g *Guard) admission(mode string, info infoReply) command.Admission {
	g.mu.Lock()
	defer g.mu.Unlock()
	if mode == dataset.ModeNormal && info.allConnected {
		mode = dataset.ModeLower
	} else if mode == dataset.ModeNormal && g.settings.TrustAOF {
		mode = g.state.AOFMode(info.origin)
	}
	server := g.info.cached().details
	return command.Admission{Mode: mode, State: info.state, Process: info.origin.Process,
		TrustReplicas: g.settings.TrustReplicas, Extra: dataset.ExtraQuarantine(server),
		Overlap: g.config.Overlap(server), Evicts: server.Evicts,
		SawOldPrimary: g.state.SawOldPrimary(info.state.Identity)}
}

// sendAdmission sends an admission followed by INFO, and returns the last batch that it sent.
//
// admit.lua may ask for a confirmation. The script then replies with a timestamp, and acts only
// when the admission is repeated with that timestamp. sendAdmission repeats the admission only if
// the INFO shows that the first batch has reached the intended dataset.
//
// Suppose that a node has two servers, and that B replaces A as the primary. The admission of B
// lets B vote without a Redis replica. But a connection pool still has a connection to A, and sends
// that admission to A. If sendAdmission confirmed it, A could vote without a Redis replica too.
func (l *link) sendAdmission(
	ctx context.Context, server string, a command.Admission,
) (*redisnode.Batch, error) {
	send := func() (*redisnode.Batch, error) {
		// OnlyAt keeps the admission from going to another server than the one that answered INFO.
		// Suppose that a Redis Cluster moves the node's slot from server A to B after INFO. Without
		// OnlyAt, B would store A's ID in ql:node, and every client would wait for a quarantine.
		batch := &redisnode.Batch{WantReplication: true, OnlyAt: server,
			Calls: []redisnode.Call{{Command: l.commands.Admit(a)}}}
		return batch, l.Exec(ctx, batch)
	}
	batch, err := send()
	if err != nil {
		return nil, err
	}
	reply, _ := script.ParseAdmit(batch.Calls[0].Reply) // the caller reports an invalid one
	reached := redisinfo.ParseReplication(batch.Replication).Identity
	if reply.Letter != script.Unconfirmed || reached != a.State.Identity {
		return batch, nil
	}
	a.Stamp = reply.Stamp
	return send()
}

// readInfo sends INFO and returns the reply. It also returns a refusal if the node was missing
// Redis replicas and nothing has changed since, because an admission would then be pointless.
//
// For a node that was missing Redis replicas, readInfo also reads the recorded number of servers.
// An operator may have lowered that number through another client, and INFO would not show that.
func (g *Guard) readInfo(ctx context.Context, mode string) (info infoReply, refusal, err error) {
	batch := redisnode.Batch{WantReplication: true}
	wasMissing := mode == dataset.ModeNormal && g.isStopped()
	if wasMissing {
		batch.Record = g.nodeKey
	}
	if err := g.Exec(ctx, &batch); err != nil {
		return infoReply{}, nil, err
	}
	if wasMissing {
		seen := seenIn(&batch)
		g.mu.Lock()
		refusal = g.state.ObserveStop(g.now(), seen)
		g.mu.Unlock()
	}
	return infoOf(&batch), refusal, nil
}

func (g *Guard) isStopped() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.state.IsStopped()
}

// handleAdmission processes the node's reply to an admission.
func (g *Guard) handleAdmission(
	ctx context.Context, mode string, info infoReply, call *redisnode.Call,
) (refusal, err error) {
	if call.Err != nil {
		return g.refuse(fmt.Errorf("not usable: admission: %w", call.Err)), nil
	}
	reply, err := script.ParseAdmit(call.Reply)
	switch {
	case err != nil:
		return err, nil
	case reply.Letter == script.Unconfirmed: // a flush or an admission came between the two steps
		return g.refuse(fault.ErrRestarted), nil
	case reply.Letter == script.TooFewServers:
		g.mu.Lock()
		defer g.mu.Unlock()
		return g.state.ObserveTooFewServers(g.now(), info.state, reply.Servers), nil
	case reply.Letter == script.Exists && mode == dataset.ModeReadOnly:
		return g.refuse(fault.ErrUnused), nil
	case reply.Letter == script.Exists: // a precaution: no mode that writes gets this reply
		return errBadAdmission, nil
	}
	outcome := g.storeAdmission(dataset.Admission{Mode: mode, State: info.state, Sent: info.at,
		Origin: info.origin, Reply: reply})
	if outcome.Renew {
		return g.admit(ctx, dataset.ModeRenew, info)
	}
	return outcome.Refusal, nil
}

// storeAdmission passes a successful admission to the state, and its outcome to the other parts.
func (g *Guard) storeAdmission(a dataset.Admission) dataset.Outcome {
	g.mu.Lock()
	defer g.mu.Unlock()
	outcome := g.state.ObserveAdmission(g.now(), a)
	g.commands.ObserveMaxTTL(outcome.MaxTTL)
	if !outcome.Renew && outcome.Refusal == nil {
		g.backoff.reset()
	}
	return outcome
}

// refuse stores and returns the reason why the node does not vote.
func (g *Guard) refuse(refusal error) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.state.Refuse(refusal)
}
