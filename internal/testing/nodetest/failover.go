package nodetest

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// promoted is the Redis replica of identityB, after its promotion.
var promoted = datasetOf(identityA, identityB, 0)

// failoverCases test what counts as a promotion, its two steps, and the field overlap.
var failoverCases = []testCase{
	{"only this server's stamp passes the record to another identity", func(f *fixture) {
		for _, mode := range []string{"", "renew", "lower", "vote"} {
			send := func(stamp int64, letter byte) int64 {
				c := admitStamped(f.keys, time.Minute, lag, mode, promoted, stamp)
				return f.parsed(c, script.ParseAdmit, letter).Stamp
			}
			fields := f.setServers("2")
			stamp := send(0, script.Unconfirmed)
			send(stamp+1, script.Unconfirmed)
			f.wantNode(fields)
			send(stamp, script.Done)
			f.wantHash(f.keys.Node, "servers", identityA+" 1")
		}
	}},
	{"a server that has replicated nothing was not promoted", func(f *fixture) {
		for _, c := range []struct {
			process, mode string
			replicas      int
			want          byte
		}{
			{"run/0", "", 0, script.TooFewServers},
			{"run/0", "renew", 0, script.TooFewServers},
			{"run/0", "", 1, script.Done},
			{"run/0", "lower", 0, script.Done},
			{"run/0", "vote", 0, script.Done},
			{"run/250", "", 0, script.Done},
			{"", "", 0, script.Done}, // INFO does not say
		} {
			f.setServers("2")
			dataset := datasetOf(identityA, identityB, c.replicas)
			dataset.Process = c.process
			f.admitWith(dataset, time.Minute, c.mode, c.want)
		}
	}},
	{"a new identity has an overlap only if another server may be running", func(f *fixture) {
		for _, c := range []struct {
			event, servers, mode string
			dataset              Dataset
			want                 bool
		}{
			{"promotion", "2", "", promoted, true},
			{"promotion of an uncounted replica", "", "", promoted, true},
			{"promotion and restart", "3", "", datasetOf(identityA, "", 1), true},
			{"first replica", "", "", datasetOf(identityA, "", 1), false},
			{"restart of the last server", "1", "", datasetOf(identityA, "", 0), false},
			{"clock step", "2", "renew", datasetOf(identityB, identityA, 1), false},
		} {
			f.setServers(c.servers)
			reply := f.admitWith(c.dataset, time.Minute, c.mode, script.Done)
			got, has := f.Data.HGet(f.keys.Node, "overlap")
			if has != c.want || (has && got != digits(micros(reply.Time+lag))) {
				f.Errorf("%s at %d: got the overlap %q, want one: %v", c.event, micros(reply.Time),
					got, c.want)
			}
		}
	}},
	{"the first use of a promoted server has no overlap", func(f *fixture) {
		f.wantRecordsSince(f.admitWith(promoted, time.Minute, "", script.Done).Since)
	}},
	{"an overlap survives a restart, and an operator ends it", func(f *fixture) {
		f.setServers("2")
		end := f.admitWith(promoted, time.Minute, "", script.Done).Time + lag
		restarted := datasetOf("restarted", "", 0)
		f.admitWith(restarted, time.Minute, "", script.Done)
		f.wantHash(f.keys.Node, "overlap", digits(micros(end)))
		end = f.admitWith(restarted, time.Minute, "vote", script.Done).Time
		f.wantHash(f.keys.Node, "overlap", digits(micros(end)))
	}},
	{"the fields are harmless after an earlier release has admitted a dataset", func(f *fixture) {
		fields := f.setServers("2")
		fields["since"], fields["overlap"], fields["pending"] = "5000000", "3000000", "earlier 7"
		f.Data.SetHash(f.keys.Node, fields, 0)
		f.admitWith(datasetOf(identityB, "", 1), time.Minute, "", script.Ours)
		f.wantRecordsSince(5 * time.Second)
		f.parsed(admitStamped(f.keys, time.Minute, lag, "", promoted, 7), script.ParseAdmit,
			script.Unconfirmed)
	}},
	{"min-replicas-to-write lengthens the quarantine for all clients", func(f *fixture) {
		for _, mode := range []string{"", "renew", "lower"} {
			f.Data.SetHash(f.keys.Node, map[string]string{"id": identityB}, 0)
			first := f.admitWith(needsReplicas(identityA), time.Minute, mode, script.Done)
			if got, want := first.VotesFrom-first.Time, time.Minute+lag; got != want {
				f.Errorf("mode %q: got a quarantine of %v, want %v", mode, got, want)
			}
			f.wantSame(f.admit(time.Minute, "", script.Ours), first)
		}
	}},
	// Redis refuses writes while the setting is not met, and at maxmemory.
	{"min-replicas-to-write adds no write for a known dataset", func(f *fixture) {
		fields := f.setServers("")
		f.admitWith(needsReplicas(identityB), time.Minute, "", script.Ours)
		f.wantNode(fields)
	}},
}

// needsReplicas returns a dataset with min-replicas-to-write, whose Redis replicas are not counted.
func needsReplicas(identity string) Dataset {
	return Dataset{Identity: identity, NeedsReplicas: "1"}
}

// setServers stores the record of identityB, which has long been voting with this number of
// servers. "" means that it never had a Redis replica.
func (f *fixture) setServers(servers string) (fields map[string]string) {
	fields = f.setNode(identityB, -time.Hour, -time.Minute, time.Minute)
	if servers != "" {
		fields["servers"] = identityB + " " + servers
		f.Data.SetHash(f.keys.Node, fields, 0)
	}
	return fields
}
