package nodetest

import (
	"maps"
	"strconv"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// identityA and identityB are replication IDs. The scripts only compare them.
const (
	identityA = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
	identityB = "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"
)

// setNode writes ql:node as an admission would. since and from are relative to now.
func (f *fixture) setNode(
	identity string, since, from, maxTTL time.Duration,
) (fields map[string]string) {
	now := time.Duration(time.Now().UnixMicro()) * time.Microsecond
	fields = map[string]string{
		"id":    identity,
		"since": digits(micros(now + since)),
		"from":  digits(micros(now + from)),
		"max":   digits(uint64(maxTTL.Milliseconds())),
		"floor": digits(micros(now + from)),
	}
	f.Data.SetHash(f.keys.Node, fields, 0)
	return fields
}

// guarded returns an acquire that expects the dataset with this replication ID.
func (f *fixture) guarded(token, identity string, maxTTL time.Duration) Acquire {
	req := f.request(token)
	req.Identity, req.MaxTTL, req.Largest = identity, maxTTL, maxTTL
	return req
}

// wantNode fails the test unless ql:node has these fields and never expires.
func (f *fixture) wantNode(fields map[string]string) {
	f.Helper()
	for field, text := range fields {
		f.wantHash(f.keys.Node, field, text)
	}
	if ttl := f.Data.TTL(f.keys.Node); ttl != noExpiry {
		f.Errorf("TTL of ql:node: got %v, want no expiry", ttl)
	}
}

// wantTimes fails the test unless the reply has the times from ql:node.
func (f *fixture) wantTimes(reply script.Reply, fields map[string]string, maxTTL time.Duration) {
	f.Helper()
	since, from := digits(micros(reply.Since)), digits(micros(reply.VotesFrom))
	if since != fields["since"] || from != fields["from"] || reply.MaxTTL != maxTTL {
		f.Errorf("got since %s, from %s, max %v; want %s, %s, %v",
			since, from, reply.MaxTTL, fields["since"], fields["from"], maxTTL)
	}
}

// wantUnknownDataset checks that an acquire is refused because the dataset is unknown, and that it
// writes nothing.
func (f *fixture) wantUnknownDataset(identity string) {
	f.Helper()
	reply := f.acquire(f.guarded("ql1:me/1", identity, time.Hour), script.WrongDataset)
	if reply.Since != 0 || reply.VotesFrom != 0 || reply.MaxTTL != 0 {
		f.Errorf("got since %v, from %v, max %v; want zeros", reply.Since, reply.VotesFrom, reply.MaxTTL)
	}
	if reply.Time == 0 {
		f.Error("got no TIME")
	}
	f.wantHolder("")
	f.wantCounter("")
}

var guardCases = []testCase{
	{"a dataset that was never admitted is unknown", func(f *fixture) {
		f.wantUnknownDataset(identityA)
		if ttl := f.Data.TTL(f.keys.Node); ttl != noKey {
			f.Errorf("TTL of ql:node: got %v, want no key", ttl)
		}
	}},
	{"a dataset with another replication ID is unknown", func(f *fixture) {
		fields := f.setNode(identityB, -time.Hour, -time.Minute, time.Second)
		f.wantUnknownDataset(identityA)
		f.wantNode(fields)
	}},
	{"a dataset with an incomplete record is unknown", func(f *fixture) {
		for _, missing := range []string{"id", "since", "from", "max", "floor"} {
			f := f.named("without " + missing)
			f.keys.Node += missing
			fields := f.setNode(identityA, -time.Hour, -time.Minute, time.Second)
			delete(fields, missing)
			f.Data.SetHash(f.keys.Node, fields, 0)
			f.wantUnknownDataset(identityA)
			f.wantNode(fields)
		}
	}},
	{"a dataset that is old enough votes", func(f *fixture) {
		fields := f.setNode(identityA, -time.Hour, -time.Minute, 10*time.Second)
		req := f.guarded("ql1:me/1", identityA, 10*time.Second)
		f.wantTimes(f.acquire(req, script.Done), fields, 10*time.Second)
		f.wantHolder(req.Token)
		f.wantTimes(f.acquire(req, script.Ours), fields, 10*time.Second)
		other := f.guarded("ql1:other/1", identityA, 10*time.Second)
		reply := f.acquire(other, script.OtherOwner)
		f.wantTimes(reply, fields, 10*time.Second)
		if reply.Holder != req.Token {
			f.Errorf("holder: got %q, want %q", reply.Holder, req.Token)
		}
		f.wantNode(fields)
	}},
	{"a new dataset does not vote", func(f *fixture) {
		fields := f.setNode(identityA, -time.Second, time.Minute, time.Minute)
		reply := f.acquire(f.guarded("ql1:me/1", identityA, time.Minute), script.Quarantined)
		f.wantTimes(reply, fields, time.Minute)
		f.wantHolder("")
		f.wantCounter("")
		f.wantNode(fields)
	}},
	{"an old dataset does not vote before its stored time", func(f *fixture) {
		fields := f.setNode(identityA, -time.Hour, time.Minute, time.Second)
		reply := f.acquire(f.guarded("ql1:me/1", identityA, time.Second), script.Quarantined)
		f.wantTimes(reply, fields, time.Second)
		f.wantHolder("")
	}},
	{"a dataset that starts in the future does not vote", func(f *fixture) {
		fields := f.setNode(identityA, time.Minute, -time.Minute, time.Minute)
		reply := f.acquire(f.guarded("ql1:me/1", identityA, time.Minute), script.Quarantined)
		f.wantTimes(reply, fields, time.Minute)
		f.wantHolder("")
	}},
	{"a dataset younger than the node's largest MaxTTL does not vote", func(f *fixture) {
		fields := f.setNode(identityA, -time.Minute, -time.Minute, time.Hour)
		reply := f.acquire(f.guarded("ql1:me/1", identityA, time.Second), script.Quarantined)
		f.wantTimes(reply, fields, time.Hour)
		f.wantHolder("")
	}},
	{"a dataset younger than the client's MaxTTL does not vote", func(f *fixture) {
		fields := f.setNode(identityA, -time.Minute, -time.Minute, time.Second)
		reply := f.acquire(f.guarded("ql1:me/1", identityA, time.Hour), script.Quarantined)
		f.wantTimes(reply, withLargerMaxTTL(fields, "3600000", time.Hour-time.Second), time.Hour)
		f.wantHolder("")
	}},
	{"a dataset younger than the largest MaxTTL on any node does not vote", func(f *fixture) {
		fields := f.setNode(identityA, -time.Minute, -time.Minute, time.Second)
		req := f.guarded("ql1:me/1", identityA, time.Second)
		req.Largest = time.Hour
		f.wantTimes(f.acquire(req, script.Quarantined), fields, time.Second)
		f.wantHolder("")
		f.wantNode(fields)
		req.Largest = 59 * time.Second
		f.wantTimes(f.acquire(req, script.Done), fields, time.Second)
	}},
	{"a dataset that an operator admitted votes at once", func(f *fixture) {
		fields := f.setNode(identityA, time.Second, 0, time.Hour)
		fields["from"] = "0"
		f.Data.SetHash(f.keys.Node, fields, 0)
		req := f.guarded("ql1:me/1", identityA, time.Hour)
		f.wantTimes(f.acquire(req, script.Done), fields, time.Hour)
		f.wantNode(fields)
	}},
	{"a quarantined node also refuses the holder's repair", func(f *fixture) {
		f.setNode(identityA, -time.Second, time.Minute, time.Minute)
		f.Data.Set(f.keys.Lock, "ql1:me/1", 30*time.Second)
		f.acquire(f.guarded("ql1:me/1", identityA, time.Minute), script.Quarantined)
		f.wantTTL(f.keys.Lock, 30*time.Second)
	}},
	{"a quarantined node extends, raises and releases", func(f *fixture) {
		f.setNode(identityA, -time.Second, time.Minute, time.Minute)
		f.Data.Set(f.keys.Lock, "ql1:me/1", time.Minute)
		f.extend("ql1:me/1", time.Minute, week, script.Done)
		f.raise("ql1:me/1", longToken, script.Done)
		f.release("ql1:me/1", script.Done)
	}},
	{"a larger MaxTTL keeps the allowance for replication lag", func(f *fixture) {
		// Admitted 59 h ago with 50 h of lag: from is since + 10 h + 50 h.
		f.setNode(identityA, -59*time.Hour, time.Hour, 10*time.Hour)
		req := f.guarded("ql1:me/1", identityA, 10*time.Hour)
		req.Largest = 20 * time.Hour
		f.acquire(req, script.Quarantined)
		f.Data.SetHash(f.keys.Node,
			f.setNode(identityA, -61*time.Hour, -time.Hour, 10*time.Hour), 0)
		f.acquire(req, script.Quarantined)
		f.Data.SetHash(f.keys.Node,
			f.setNode(identityA, -71*time.Hour, -11*time.Hour, 10*time.Hour), 0)
		f.acquire(req, script.Done)
	}},
	{"a larger MaxTTL is stored", func(f *fixture) {
		fields := f.setNode(identityA, -time.Hour, -time.Minute, 9*time.Second)
		reply := f.acquire(f.guarded("ql1:me/1", identityA, 10*time.Second), script.Done)
		fields = withLargerMaxTTL(fields, "10000", time.Second)
		f.wantTimes(reply, fields, 10*time.Second)
		f.wantNode(fields)
	}},
	{"a larger MaxTTL is stored during quarantine", func(f *fixture) {
		fields := f.setNode(identityA, -time.Second, time.Minute, 9*time.Second)
		reply := f.acquire(f.guarded("ql1:me/1", identityA, time.Hour), script.Quarantined)
		fields = withLargerMaxTTL(fields, "3600000", time.Hour-9*time.Second)
		f.wantTimes(reply, fields, time.Hour)
		f.wantNode(fields)
	}},
	{"a smaller MaxTTL is ignored", func(f *fixture) {
		fields := f.setNode(identityA, -time.Hour, -time.Minute, 11*time.Second)
		reply := f.acquire(f.guarded("ql1:me/1", identityA, 10*time.Second), script.Done)
		f.wantTimes(reply, fields, 11*time.Second)
		f.wantNode(fields)
	}},
	{"the stored floor is the smallest fencing token", func(f *fixture) {
		fields := f.setNode(identityA, -time.Hour, -time.Second, 10*time.Second)
		fields["floor"] = digits(longToken) // differs from both since and from
		f.Data.SetHash(f.keys.Node, fields, 0)
		req := f.guarded("ql1:me/1", identityA, 10*time.Second)
		req.Proposed, req.FloorAge = longToken/2, 10000*week
		if reply := f.acquire(req, script.Done); reply.Counter != longToken {
			f.Errorf("fencing counter: got %d, want the floor, %d", reply.Counter,
				uint64(longToken))
		}
		f.wantCounter(digits(longToken))
	}},
	{"a very old floor has no effect", func(f *fixture) {
		fields := f.setNode(identityA, -time.Hour, -time.Second, 10*time.Second)
		fields["floor"] = "1000000000000007"
		f.Data.SetHash(f.keys.Node, fields, 0)
		req := f.guarded("ql1:me/1", identityA, 10*time.Second)
		req.Proposed, req.FloorAge = 1, time.Hour
		reply := f.acquire(req, script.Done)
		if want := micros(reply.Time - time.Hour); reply.Counter != want {
			f.Errorf("fencing counter: got %d, want %d, an hour ago", reply.Counter, want)
		}
	}},
	{"the floor does not affect a fencing counter above it", func(f *fixture) {
		fields := f.setNode(identityA, -time.Hour, -time.Second, 10*time.Second)
		fields["floor"] = digits(longToken)
		f.Data.SetHash(f.keys.Node, fields, 0)
		f.Data.SetHash(f.keys.Hash, map[string]string{"token": digits(longToken + 5)}, week)
		req := f.guarded("ql1:me/1", identityA, 10*time.Second)
		req.Proposed, req.FloorAge = longToken/2, 10000*week
		f.acquire(req, script.Done)
		f.wantCounter(digits(longToken + 6))
	}},
	{"a string at ql:node is an error", func(f *fixture) {
		f.Data.Set(f.keys.Node, "text", 0)
		f.wantError(f.guarded("ql1:me/1", identityA, time.Second).Command(), "WRONGTYPE")
		f.wantHolder("")
	}},
	{"a batch supplies the replication ID for its guarded calls", func(f *fixture) {
		f.setNode(identityA, -time.Hour, -time.Minute, time.Second)
		req := f.guarded("ql1:me/1", "", time.Second)
		batch := &redisnode.Batch{Identity: identityA, Calls: []redisnode.Call{
			{Command: req.Command(), Guarded: true}, {Command: req.Command()}}}
		f.execBatch(batch)
		f.wantLetters(batch, "+=")
		for i, zero := range []bool{false, true} { // since is zero with the guard off
			reply, err := script.ParseAcquire(batch.Calls[i].Reply)
			if err != nil || (reply.Since == 0) != zero {
				f.Errorf("call %d: got %q", i, batch.Calls[i].Reply)
			}
		}
		batch.Identity = identityB
		f.execBatch(batch)
		f.wantLetters(batch, "!=")
	}},
}

// withLargerMaxTTL returns the fields of ql:node after a client has announced a larger MaxTTL. by
// is the difference. The node votes that much later, and the token floor rises by the same amount.
func withLargerMaxTTL(fields map[string]string, maxTTL string, by time.Duration) map[string]string {
	from, _ := strconv.ParseInt(fields["from"], 10, 64)
	fields = maps.Clone(fields)
	fields["max"], fields["from"] = maxTTL, strconv.FormatInt(from+by.Microseconds(), 10)
	fields["floor"] = fields["from"]
	return fields
}
