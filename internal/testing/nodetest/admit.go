package nodetest

import (
	"fmt"
	"maps"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
)

// noInfo is the identity of a node that refuses INFO.
var noInfo = Memory{Identity: "noinfo"}

// admitClaims are about admit.lua. The client says which memory it is, and how many Redis replicas
// are there, so both are made up here.
var admitClaims = []claim{
	{"a look says whether anybody admitted the memory", func(a *asker) {
		if got := a.text(Admit(a.keys, time.Minute, 0, "look", Memory{})); got != "x0" {
			a.Errorf("got %q, want x0", got)
		}
		a.admit(identityA, 0, 0, time.Second)
		if got := a.text(Admit(a.keys, time.Minute, 0, "look", Memory{})); got != "x1" {
			a.Errorf("got %q, want x1", got)
		}
	}},
	{"a memory nobody knew begins now and votes after MaxTTL", func(a *asker) {
		reply := a.admits(time.Minute, "", script.Done)
		a.wantFresh(reply, time.Minute)
	}},
	{"a known memory is left as it is", func(a *asker) {
		first := a.admits(time.Minute, "", script.Done)
		a.wantSame(a.admits(time.Minute, "", script.Ours), first)
		a.wantFresh(first, time.Minute)
	}},
	{"a floor that is behind is lifted", func(a *asker) {
		fields := a.admit(identityA, -48*time.Hour, -47*time.Hour, time.Minute)
		reply := a.admits(time.Minute, "", script.Ours)
		fields["floor"] = digits(micros(reply.Time - floorAge))
		a.wantNode(fields)
	}},
	{"a larger MaxTTL is written, makes it wait longer by as much, and raises the floor", func(a *asker) {
		first := a.admits(time.Minute, "", script.Done)
		fields := a.memory(first)
		if second := a.admits(time.Hour, "", script.Ours); second.MaxTTL != time.Hour {
			a.Errorf("max: got %v, want an hour", second.MaxTTL)
		}
		a.wantNode(longer(fields, "3600000", time.Hour-time.Minute))
	}},
	{"a smaller MaxTTL is not", func(a *asker) {
		fields := a.memory(a.admits(time.Minute, "", script.Done))
		if second := a.admits(time.Second, "", script.Ours); second.MaxTTL != time.Minute {
			a.Errorf("max: got %v, want a minute", second.MaxTTL)
		}
		a.wantNode(fields)
	}},
	{"another memory begins anew, and keeps the larger MaxTTL", func(a *asker) {
		a.admit(identityB, -time.Hour, -time.Minute, time.Minute)
		a.wantFresh(a.admits(time.Second, "", script.Done), time.Minute)
		a.admit(identityB, -time.Hour, -time.Minute, time.Second)
		a.wantFresh(a.admits(time.Minute, "", script.Done), time.Minute)
	}},
	{"a memory known in part begins anew", func(a *asker) {
		for _, missing := range []string{"id", "since", "from", "max", "floor"} {
			fields := a.admit(identityA, -time.Hour, -time.Minute, time.Second)
			delete(fields, missing)
			a.Data.SetHash(a.keys.Node, fields, 0)
			a.wantFresh(a.admits(time.Minute, "", script.Done), time.Minute)
		}
	}},
	{"marks in the node's future are written anew", func(a *asker) {
		a.admit(identityA, 30*time.Second, 30*time.Second, time.Minute)
		a.wantFresh(a.admits(time.Minute, "", script.Done), time.Minute)
		a.admit(identityA, -time.Minute, 2*time.Minute, time.Minute)
		a.wantFresh(a.admits(time.Minute, "", script.Done), time.Minute)
	}},
	{"a renewed memory begins anew", func(a *asker) {
		a.admit(identityA, -time.Hour, -time.Minute, time.Minute)
		a.wantFresh(a.admits(time.Second, "renew", script.Done), time.Minute)
	}},
	{"who only wants to see writes nothing", func(a *asker) {
		if got := a.text(Admit(a.keys, time.Hour, 0, "see", Memory{Identity: identityA})); got != "x0" {
			a.Errorf("a memory nobody knew: got %q, want x0", got)
		}
		if ttl := a.Data.TTL(a.keys.Node); ttl != noKey {
			a.Errorf("TTL of the node's key: got %v, want no key", ttl)
		}
		first := a.admits(time.Minute, "", script.Done)
		a.wantSame(a.admits(time.Hour, "see", script.Ours), first)
		a.wantNode(a.memory(first))
		stale := a.admit(identityA, time.Hour, 2*time.Hour, time.Minute)
		a.admits(time.Hour, "see", script.Ours)
		a.wantNode(stale)
		stale = a.admit(identityB, -time.Hour, -time.Minute, time.Minute)
		if got := a.text(Admit(a.keys, time.Hour, 0, "see", Memory{Identity: identityA})); got != "x0" {
			a.Errorf("another memory: got %q, want x0", got)
		}
		a.wantNode(stale)
	}},
	{"a first contact without INFO creates a record that votes at once", func(a *asker) {
		reply := a.admitsWith(noInfo, time.Minute, "first", script.Done)
		if reply.Since != time.Microsecond || reply.From != 0 || reply.MaxTTL != time.Minute {
			a.Errorf("got %+v, want since 1us, from 0, max 1m", reply)
		}
		if floor, _ := a.Data.HGet(a.keys.Node, "floor"); floor != "0" {
			a.Errorf("floor: got %q, want 0", floor)
		}
		a.acquire(a.guarded("ours", "noinfo", time.Minute), script.Done)
	}},
	{"a first contact without INFO does not end a wait", func(a *asker) {
		lost := a.admitsWith(noInfo, time.Minute, "", script.Done)
		a.wantSame(a.admitsWith(noInfo, time.Minute, "first", script.Ours), lost)
		a.acquire(a.guarded("ours", "noinfo", time.Minute), script.Waits)
	}},
	{"a record without INFO expires a week after the last admission", func(a *asker) {
		for _, mode := range []string{"first", "", "renew", "vote"} {
			a.Data.SetHash(a.keys.Node, map[string]string{"id": "noinfo"}, time.Hour)
			a.admitsWith(noInfo, time.Minute, mode, script.Done)
			a.wantTTL(a.keys.Node, 7*24*time.Hour)
		}
		a.Data.SetHash(a.keys.Node, map[string]string{
			"id": "noinfo", "since": "1", "from": "0", "max": "60000", "floor": "0"}, time.Hour)
		a.admitsWith(noInfo, time.Minute, "see", script.Ours)
		a.wantTTL(a.keys.Node, time.Hour)
		a.admitsWith(noInfo, time.Minute, "", script.Ours)
		a.wantTTL(a.keys.Node, 7*24*time.Hour)
	}},
	{"a node without INFO and without a record is seen as voting", func(a *asker) {
		if reply := a.admitsWith(noInfo, time.Minute, "see", script.Ours); reply.From != 0 {
			a.Errorf("from: got %v, want 0", reply.From)
		}
		if ttl := a.Data.TTL(a.keys.Node); ttl != noKey {
			a.Errorf("TTL of the node's key: got %v, want no key", ttl)
		}
	}},
	{"an operator's word lets a new memory vote", func(a *asker) {
		reply := a.admits(time.Minute, "vote", script.Done)
		a.wantVoting(reply, micros(reply.Time), time.Minute)
	}},
	{"an operator's word lets a known memory vote", func(a *asker) {
		first := a.admits(time.Hour, "", script.Done)
		reply := a.admits(time.Minute, "vote", script.Done) // and lowers a wrong MaxTTL
		a.wantVoting(reply, micros(first.Since), time.Minute)
		again := a.admits(time.Minute, "", script.Ours)
		if again.From != 0 {
			a.Errorf("from: got %v, want 0 as before", again.From)
		}
	}},
	{"a node that never had a replica has no record of servers", func(a *asker) {
		for _, mode := range []string{"", "renew", "vote"} {
			if reply := a.admits(time.Minute, mode, script.Done); reply.Servers != 0 {
				a.Errorf("%q: %d servers, want 0", mode, reply.Servers)
			}
		}
		if record, ok := a.Data.HGet(a.keys.Node, "servers"); ok {
			a.Errorf("servers: got %q, want no such field", record)
		}
	}},
	{"the most servers that were ever there are on record", func(a *asker) {
		for _, step := range []struct {
			there, want int
			letter      byte
		}{{0, 0, script.Done}, {1, 2, script.Ours}, {2, 3, script.Ours}, {0, 3, script.Ours}} {
			reply := a.admitsWith(with(identityA, "", step.there), time.Minute, "", step.letter)
			if reply.Servers != step.want {
				a.Errorf("%d replicas there: %d servers, want %d", step.there, reply.Servers, step.want)
			}
		}
		a.wantHash(a.keys.Node, "servers", identityA+" 3")
	}},
	{"a new memory waits only when more than half of the servers are there", func(a *asker) {
		for _, c := range []struct{ servers, there int }{{2, 0}, {3, 0}, {4, 1}, {5, 1}} {
			a := a.named(fmt.Sprint(c))
			a.keys.Node += fmt.Sprint(c.servers)
			a.admitsWith(with(identityB, "", c.servers-1), time.Minute, "", script.Done)
			few := a.admitsWith(with(identityA, "", c.there), time.Minute, "", script.Few)
			if few.Servers != c.servers {
				a.Errorf("%v: %d servers, want %d", c, few.Servers, c.servers)
			}
			a.wantHash(a.keys.Node, "id", identityB)
			a.wantHash(a.keys.Node, "servers", fmt.Sprint(identityB, " ", c.servers))
			reply := a.admitsWith(with(identityA, "", c.there+1), time.Minute, "", script.Done)
			if got := reply.From - reply.Time; got != time.Minute+lag || reply.Servers != c.servers {
				a.Errorf("%v: it waits %v and has %d servers, want the lag, too, and as many as before",
					c, got, reply.Servers)
			}
		}
	}},
	{"of two servers the promoted one speaks alone, of three it does not", func(a *asker) {
		a.admitsWith(with(identityB, "", 1), time.Minute, "", script.Done)
		reply := a.admitsWith(with(identityA, identityB, 0), time.Minute, "", script.Done)
		if got := reply.From - reply.Time; got != time.Minute+lag || reply.Servers != 1 {
			a.Errorf("it waits %v and has %d servers, want the lag, too, and one", got, reply.Servers)
		}
		a = a.named("three")
		a.keys.Node += "three"
		a.admitsWith(with(identityB, "", 2), time.Minute, "", script.Done)
		a.admitsWith(with(identityA, identityB, 0), time.Minute, "", script.Few)
	}},
	{"a memory that was admitted without a count of its servers waits anew", func(a *asker) {
		a.admitsWith(with(identityB, "", 1), time.Minute, "", script.Done)
		fields := a.admit(identityA, -time.Hour, -time.Minute, time.Minute)
		fields["servers"] = identityB + " 2"
		a.Data.SetHash(a.keys.Node, fields, 0)
		a.admitsWith(with(identityA, "", 0), time.Minute, "", script.Few)
		a.admitsWith(with(identityA, "", 1), time.Minute, "", script.Done)
		a.admitsWith(with(identityA, "", 1), time.Minute, "", script.Ours)
	}},
	{"who trusts the replicas does not count them", func(a *asker) {
		a.admitsWith(with(identityB, "", 2), time.Minute, "", script.Done)
		m := with(identityA, identityB, 0)
		m.Replicas = ""
		a.admitsWith(m, time.Minute, "", script.Done)
	}},
	{"an operator's word is that no other servers are left", func(a *asker) {
		a.admitsWith(with(identityB, "", 2), time.Minute, "", script.Done)
		reply := a.admitsWith(with(identityA, identityB, 0), time.Minute, "vote", script.Done)
		if reply.Servers != 1 || reply.From != 0 {
			a.Errorf("%d servers, votes from %v; want 1 and at once", reply.Servers, reply.From)
		}
		a.admitsWith(with(identityA, identityB, 0), time.Minute, "", script.Ours)
	}},
	{"a string under the node's name is an error", func(a *asker) {
		a.Data.Set(a.keys.Node, "text", 0)
		a.fails(Admit(a.keys, time.Minute, 0, "", Memory{Identity: identityA}), "WRONGTYPE")
	}},
	{"from admission to vote", func(a *asker) {
		const short = 50 * time.Millisecond
		a.admits(short, "", script.Done)
		w := a.guarded("ql1:me/1", identityA, short)
		a.acquire(w, script.Waits)
		a.eventually("the node votes", func() bool {
			reply, err := script.ParseAcquire(a.text(w.Command()))
			if err != nil {
				a.Fatal(err)
			}
			return reply.Letter == script.Done
		})
	}},
}

// lag is how much longer a node with Redis replicas waits.
const lag = time.Hour

// admits sends an admission of a node without replicas. The reply must have this letter.
func (a *asker) admits(maxTTL time.Duration, mode string, letter byte) script.Reply {
	a.Helper()
	return a.admitsWith(Memory{Identity: identityA}, maxTTL, mode, letter)
}

func (a *asker) admitsWith(
	m Memory, maxTTL time.Duration, mode string, letter byte,
) script.Reply {
	a.Helper()
	return a.parsed(Admit(a.keys, maxTTL, lag, mode, m), script.ParseAdmit, letter)
}

// wantFresh fails the test unless the node's hash says that the memory begins now.
func (a *asker) wantFresh(reply script.Reply, maxTTL time.Duration) {
	a.Helper()
	if reply.Since != reply.Time || reply.From != reply.Time+maxTTL || reply.MaxTTL != maxTTL {
		a.Errorf("got %+v, want since now, from %v later, max %v", reply, maxTTL, maxTTL)
	}
	a.wantNode(a.memory(reply))
}

// memory returns the node's hash as an admission in mode "" leaves it.
func (a *asker) memory(reply script.Reply) map[string]string {
	return map[string]string{
		"id":    identityA,
		"since": digits(micros(reply.Since)),
		"from":  digits(micros(reply.From)),
		"max":   digits(uint64(reply.MaxTTL.Milliseconds())),
		"floor": digits(micros(reply.From)),
	}
}

// wantSame fails the test unless two replies say the same of the node's memory.
func (a *asker) wantSame(got, earlier script.Reply) {
	a.Helper()
	got.Letter, got.Time = earlier.Letter, earlier.Time
	if got != earlier {
		a.Errorf("got %+v, want %+v", got, earlier)
	}
}

// wantVoting fails the test unless the node votes at once, with tokens above all that it may have
// forgotten.
func (a *asker) wantVoting(reply script.Reply, since uint64, maxTTL time.Duration) {
	a.Helper()
	floor := micros(reply.Time + maxTTL)
	want := maps.Clone(a.memory(reply))
	want["since"], want["from"], want["floor"] = digits(since), "0", digits(floor)
	a.wantNode(want)
	if reply.From != 0 || reply.MaxTTL != maxTTL {
		a.Errorf("got %+v, want from 0, max %v", reply, maxTTL)
	}
	w := a.guarded("ql1:me/1", identityA, maxTTL)
	if token := a.granted(w); token != floor {
		a.Errorf("token: got %d, want the floor, %d", token, floor)
	}
}

// with makes a memory with that many replicas there.
func with(identity, former string, there int) Memory {
	return Memory{Identity: identity, Former: former, Replicas: fmt.Sprint(there)}
}
