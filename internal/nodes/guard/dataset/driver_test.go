package dataset_test

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/nodes/guard/dataset"
	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// A scene drives one State as package guard does, and is its World.
type scene struct {
	out    *strings.Builder
	now    clock.Reading
	config dataset.Config
	state  *dataset.State

	largestMaxTTL               time.Duration
	hasSentinels, hasOtherNodes bool
	server                      redisinfo.ServerInfo
	list                        dataset.Listing // what the sentinels list
	clusterNodes                string
	jump                        dataset.Jump

	lastID    string // of the last admission
	undecided func() // judges the batch that waits for an admission
}

func (s *scene) Server() redisinfo.ServerInfo { return s.server }
func (s *scene) HasPlainAddress() bool        { return !s.hasSentinels && !s.server.Cluster }

func (s *scene) input(verb string, f facts) {
	map[string]func(facts){
		"client": s.start, "server": s.describe, "sentinels": s.setSentinels, "cluster": s.setCluster,
		"other-node": s.learnMaxTTL, "admit": s.admit, "vote": s.vote, "renewal": s.renew,
		"poll": s.poll, "members": s.members, "health": s.health, "address": s.checkAddress,
		"log": s.log, "explain": s.explain, "jump": s.startJump, "lock": s.lockAfterJump,
	}[verb](f)
}

func (s *scene) start(f facts) {
	const maxTTL = 10 * time.Second
	*s = scene{out: s.out, largestMaxTTL: maxTTL, hasOtherNodes: !f.has("one-node")}
	s.config = dataset.Config{Guard: !f.has("DisableRestartGuard"), TrustAOF: f.has("TrustAOF"),
		TrustReplicas: f.has("TrustReplicas"), ReadOnly: f.has("ReadOnly"), MaxTTL: maxTTL,
		LargestMaxTTL: func() time.Duration { return s.largestMaxTTL }}
	s.state = dataset.New(&s.config, s)
}

func (s *scene) describe(f facts) {
	s.server = f.server()
	s.state.ObserveSync(s.server)
	if refusal := dataset.CheckProduct(s.server); refusal != nil {
		s.print("refused: %s", brief(refusal))
	}
}

func (s *scene) setSentinels(f facts) {
	s.hasSentinels = true
	s.list = dataset.Listing{Sentinels: redisinfo.SentinelList{Entries: f.number("servers"),
		Gone: f.number("gone"), Untried: f.has("untried")}}
	if f.has("denied") {
		s.list.Obstacle = dataset.ErrSentinelDenies
	}
}

func (s *scene) setCluster(f facts) {
	s.server.Cluster, s.server.FollowsSlot = true, true
	s.clusterNodes = f.clusterNodes()
	s.list.Servers, s.list.Obstacle = dataset.ClusterServers(s.clusterNodes)
}

func (s *scene) learnMaxTTL(f facts) {
	s.largestMaxTTL = max(s.largestMaxTTL, f.duration("max", "0s"))
}

func (s *scene) admit(f facts) {
	isTestServer, tooFew := f["info"] == "miniredis", f.has("too-few")
	seen := f.seen(s.now)
	a := dataset.Admission{Mode: f.text("mode", dataset.ModeNormal), State: seen.Replication,
		Sent: s.now, Reply: f.reply(s.now)}
	if s.server.Identity == seen.Identity {
		a.Origin = dataset.OriginOf(s.server)
	}
	var refusal error
	if seen.Err != nil {
		if refusal = s.state.ObserveNoInfo(seen.Err, isTestServer); refusal == nil {
			s.print("the guard is off")
		}
	} else if refusal = s.prepare(a, f.text("answered-by", seen.Identity)); refusal != nil {
		refusal = s.state.Refuse(refusal)
	} else if tooFew {
		refusal = s.state.ObserveTooFewServers(s.now, a.State, a.Reply.Servers)
	} else {
		refusal = s.store(a)
	}
	if refusal != nil {
		s.print("refused: %s", brief(refusal))
	}
	if a.Mode == dataset.ModeNormal && s.state.PlanMembers(s.now) {
		s.print("ask the cluster whether the missing servers have left")
	}
	if refusal == nil && s.undecided != nil {
		s.undecided()
	}
	s.undecided = nil
}

// prepare does what precedes admit.lua, and prints the script's unusual arguments.
func (s *scene) prepare(a dataset.Admission, reached string) (refusal error) {
	if refusal := dataset.CheckPrimary(a.State, s.server); refusal != nil {
		return refusal
	}
	if j := s.state.ObservePrimary(s.now, a.State.Identity); j.Refusal != nil {
		s.disconnect(j)
		return j.Refusal
	}
	if s.config.TrustAOF && a.Mode == dataset.ModeNormal {
		s.print("tell admit.lua: %s", map[string]string{
			dataset.ModeKeep:     "a restart has lost no write",
			dataset.ModeNormal:   "a restart may have lost writes",
			dataset.ModeUnsynced: "the next restart may lose writes too",
		}[s.state.AOFMode(a.Origin)])
	}
	if s.state.SawOldPrimary(a.State.Identity) {
		s.print("tell admit.lua: the old primary may vote for %v", s.config.Overlap(s.server))
	}
	servers, refusal := s.listedServers(a, reached)
	if servers > 0 {
		s.print("tell admit.lua: servers=%d, if the dataset is new", servers)
	}
	return refusal
}

func (s *scene) listedServers(a dataset.Admission, reached string) (servers int, refusal error) {
	id := a.State.Identity
	plan := s.state.PlanListing(s.now, a.State, s.hasSentinels)
	counted := plan.Servers
	if plan.Read {
		s.print("read the list of servers")
		plan.Listing = s.list
		plan.ID, plan.At = id, s.now
	}
	if plan.Done {
		if plan.Read {
			s.print("do not wait for that list")
			_, _ = s.state.ObserveListing(plan, a.State.Replicas)
		}
		return counted, nil
	}
	if plan.IsBlocked() && s.state.PlanRemoval(a.State) {
		plan.SawReplica = !s.state.ObserveRemoval(id, reached, a.Reply)
	}
	return s.state.ObserveListing(plan, a.State.Replicas)
}

func (s *scene) store(a dataset.Admission) (refusal error) {
	outcome := s.state.ObserveAdmission(s.now, a)
	s.largestMaxTTL = max(s.largestMaxTTL, outcome.MaxTTL)
	if outcome.Renew {
		s.print("not admitted: restart its quarantine")
	}
	if outcome.Renew || outcome.Refusal != nil {
		return outcome.Refusal
	}
	id, _ := s.state.Expected()
	text := "expect " + id
	if s.state.WasKeptFrom(s.lastID) && id != s.lastID {
		text += ", which has all data of " + s.lastID
	}
	if cause, quarantined := s.state.Cause(s.now); quarantined {
		end := formatTime(s.state.Status().VotesFrom)
		text += fmt.Sprintf("; in quarantine until %s (%v)", end, cause)
	}
	s.lastID = id
	s.print("%s", text)
	return nil
}

func (s *scene) vote(f facts) {
	id, off := s.state.Expected()
	id = f.text("expected", id)
	seen, reply, refused := f.seen(s.now), f.reply(s.now), f.has("refused")
	switch {
	case off:
		s.print("the vote counts, without a check")
	case id == "":
		s.print("not sent: the node needs an admission")
	default:
		j := s.state.ObserveVotes(s.now, seen, id)
		votedEarly := !refused && s.state.HeldKeysWait(seen.Sent) > 0
		j.Admit = j.Admit || (j.Refusal == nil && votedEarly)
		s.judge("vote", seen.Identity, j, func() error {
			s.largestMaxTTL = max(s.largestMaxTTL, reply.MaxTTL)
			err := s.config.CheckQuarantine(dataset.QuarantineOf(reply), refused)
			if wait, ok := errors.AsType[*dataset.WaitError](err); ok {
				s.state.ForgetOldCause(reply)
				s.state.AddCause(wait)
			}
			return err
		})
	}
}

func (s *scene) renew(f facts) {
	seen := f.seen(s.now)
	if _, needsProof := s.state.PlanHeldKeys(s.hasOtherNodes); !needsProof {
		s.print("the renewal counts, without a check")
		return
	}
	j := s.state.ObserveHeldKeys(s.now, seen)
	j.Admit = j.Admit && j.Refusal == nil && !s.config.TrustReplicas
	s.disconnect(j)
	s.judge("renewal", seen.Identity, j, func() error { return s.state.CheckHeldKeys(s.now) })
}

// judge prints whether a reply from the dataset with this ID counts, after an admission if that is
// needed. The function lastCheck has the last word.
func (s *scene) judge(kind, id string, j dataset.Judgment, lastCheck func() error) {
	decide := func(refusal error) {
		if refusal == nil {
			refusal = lastCheck()
		}
		if refusal == nil {
			s.print("the %s counts", kind)
		} else {
			s.print("the %s is void: %s", kind, brief(refusal))
		}
	}
	if !j.Admit {
		decide(j.Refusal)
		return
	}
	s.print("an admission must decide")
	s.undecided = func() { decide(s.state.CheckAdmitted(id)) }
}

func (s *scene) disconnect(j dataset.Judgment) {
	if j.Disconnect != "" {
		s.print("disconnect from %s", j.Disconnect)
	}
}

func (s *scene) poll(f facts) {
	if refusal := s.state.ObserveStop(s.now, f.seen(s.now)); refusal != nil {
		s.print("still stopped")
	} else {
		s.print("run an admission")
	}
}

func (s *scene) members(f facts) {
	if dataset.AllConnected(f.seen(s.now), s.clusterNodes) {
		s.print("lower the number of servers")
	} else {
		s.print("keep the number of servers")
	}
}

func (s *scene) health(f facts) {
	address, handshake := s.state.PlanChecks(s.now, f.duration("next", "10s"))
	if address {
		s.print("check the address")
	} else {
		s.print("no check of the address")
	}
	if handshake {
		s.print("run an admission, to record the majority")
	}
}

func (s *scene) checkAddress(f facts) {
	check := s.state.PlanAddressCheck(s.now)
	runID, reached := f.text("run", ""), f.seen(s.now).Replication
	letters := map[string]byte{"interrupted": script.Interrupted, "unchecked": script.Unchecked,
		"other-dataset": script.WrongDataset}
	reply := script.RecountReply{Letter: letters[f.text("recount", "")],
		Left: f.duration("left", "0s"), PhaseLeft: f.duration("phase", "0s")}
	var failure error
	switch {
	case f.has("fails"):
		reached, failure = redisinfo.Replication{}, errors.New("connection refused")
	case !check.Recount:
	case runID != s.server.RunID:
		failure = dataset.ErrAddressMoved
	case s.state.Recount.ObserveServer(s.now, s.server, reached):
		s.print("run recount.lua")
		s.state.Recount.ObserveReply(s.now, reply)
	}
	s.state.Recount.ObserveCheck(s.now, reply, failure)
	s.move(check.ID, s.state.ObserveAddress(check, reached, runID))
}

func (s *scene) move(id string, move dataset.Move) {
	switch {
	case move.Left:
		s.print("the address has left %s: disconnect", id)
	case move.Returned:
		s.print("the address is back at %s", id)
	default:
		s.print("keep using %s", id)
	}
	if move.Warning != "" {
		s.print("warn: node %s", move.Warning)
	}
}

// log prints what the driver reports after an admission.
func (s *scene) log(f facts) {
	var text string
	if stop, ok := errors.AsType[*dataset.MissingReplicasError](s.state.Status().Refusal); ok {
		if s.state.ReportStop(s.now, stop) {
			text = "the stop; remedy: " + stop.Remedy()
		}
	} else if left, first, due := s.state.ReportHandshake(s.now, f.has("stepped")); due && first {
		text = fmt.Sprintf("the first contact; it votes in %v", left)
	} else if due {
		text = fmt.Sprintf("a loss of data; it votes in %v", left)
	}
	if before, now, due := s.state.ReportReplicaCount(); due {
		s.print("report that its Redis replicas went from %d to %d", before, now)
	} else {
		text = cmp.Or(text, "nothing")
	}
	if text != "" {
		s.print("report %s", text)
	}
}

// explain prints the whole texts of the node's refusal and warnings.
func (s *scene) explain(facts) {
	refusal := s.state.Status().Refusal
	if stop, ok := errors.AsType[*dataset.MissingReplicasError](refusal); ok {
		refusal = s.state.UpdateStop(s.now, stop)
	}
	warnings := s.state.Warnings(s.now, s.server)
	if refusal != nil {
		s.print("%v", refusal)
	} else if len(warnings) == 0 {
		s.print("no refusal, and no warning")
	}
	for _, warning := range warnings {
		s.print("warn: node %s", warning)
	}
}

func (s *scene) startJump(f facts) {
	s.jump = dataset.Jump{Step: f.duration("step", "0s"), Slew: f.duration("slew", "0s"),
		Limit: 100 * time.Millisecond, From: s.now}
}

func (s *scene) lockAfterJump(f facts) {
	const driftFactor = 0.2
	now := s.now
	now.Wall += f.duration("own-step", "0s")
	s.print("wait %v", s.jump.WaitLeft(now, driftFactor, s.largestMaxTTL))
}
