package nodetest

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// keepCases test when admit.lua lets a new identity take over ql:node without a quarantine.
var keepCases = []testCase{
	{"mode keep replaces only the identity", func(f *fixture) {
		fields := f.setNode(identityB, -time.Hour, -time.Minute, time.Minute)
		f.admitWith(datasetOf(identityA, "", 0), time.Minute, "keep", script.Ours)
		fields["id"] = identityA
		f.wantNode(fields)
		f.acquire(f.guarded("ours", identityA, time.Minute), script.Done)
	}},
	{"mode keep ends no quarantine, and starts one without a complete record", func(f *fixture) {
		first := f.admitWith(datasetOf(identityB, "", 0), time.Minute, "keep", script.Done)
		f.wantSame(f.admitWith(datasetOf(identityA, "", 0), time.Minute, "keep", script.Ours), first)
		f.acquire(f.guarded("ours", identityA, time.Minute), script.Quarantined)
		fields := f.setNode(identityB, -time.Hour, -time.Minute, time.Minute)
		delete(fields, "floor")
		f.Data.SetHash(f.keys.Node, fields, 0)
		f.wantFresh(f.admitWith(datasetOf(identityA, "", 0), time.Minute, "keep", script.Done),
			time.Minute)
	}},
	{"the process that wrote the record keeps it under a new identity", func(f *fixture) {
		first := f.admitWith(inProcess(identityB, "one"), time.Minute, "", script.Done)
		for _, id := range []string{identityA, identityB} {
			f.wantSame(f.admitWith(inProcess(id, "one"), time.Minute, "", script.Ours), first)
			f.wantHash(f.keys.Node, "id", id)
		}
		f.text(Admit(f.keys, time.Minute, 0, "see", inProcess(identityA, "one")))
		f.wantHash(f.keys.Node, "id", identityB)
	}},
	{"the last server of a node keeps its record, but only in the same process", func(f *fixture) {
		for _, replicas := range []string{"0", ""} {
			fields := f.setNode(identityB, -time.Hour, -time.Minute, time.Minute)
			fields["process"], fields["servers"] = identityB+" one", identityB+" 1"
			f.Data.SetHash(f.keys.Node, fields, 0)
			same := Dataset{Identity: identityA, Replicas: replicas, Process: "one"}
			f.admitWith(same, time.Minute, "", script.Ours)
			f.wantHash(f.keys.Node, "servers", identityA+" 1")
			other := Dataset{Identity: identityB, Replicas: replicas, Process: "two"}
			f.admitWith(other, time.Minute, "keep", script.Done)
		}
	}},
	{"mode keep needs a client that counts Redis replicas", func(f *fixture) {
		f.setNode(identityB, -time.Hour, -time.Minute, time.Minute)
		f.admit(time.Minute, "keep", script.Done)
	}},
	{"another process, or an unknown one, keeps no record", func(f *fixture) {
		for _, process := range []string{"two", ""} {
			f.admitWith(inProcess(identityB, "one"), time.Minute, "renew", script.Done)
			f.admitWith(inProcess(identityA, process), time.Minute, "", script.Done)
		}
		// The field process is still that of the first admission, as an earlier release leaves it.
		f.admitWith(inProcess(identityB, "one"), time.Minute, "", script.Done)
	}},
	{"a server that may have another one beside it keeps no record", func(f *fixture) {
		for _, c := range []struct{ former, replicas, servers string }{
			{former: identityB, replicas: "0"},
			{replicas: "1"},
			{replicas: "", servers: identityB + " 2"},
			{replicas: "0", servers: identityA + " 1"},
		} {
			fields := f.setNode(identityB, -time.Hour, -time.Minute, time.Minute)
			if fields["process"] = identityB + " one"; c.servers != "" {
				fields["servers"] = c.servers
			}
			f.Data.SetHash(f.keys.Node, fields, 0)
			dataset := Dataset{Identity: identityA, Former: c.former, Replicas: c.replicas,
				Process: "one"}
			f.admitWith(dataset, time.Minute, "keep", script.Done)
		}
	}},
}

// inProcess returns a Dataset without replicas, in the process with this run ID.
func inProcess(identity, runID string) Dataset {
	return Dataset{Identity: identity, Replicas: "0", Process: runID}
}
