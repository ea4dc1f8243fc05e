package nodetest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

// A pair is two nodes, one of which can become the other's replica.
type pair struct {
	primary, replica Subject
	follow, promote  func()
	reboot           func() // the primary, from a snapshot with all its data
}

func TestFakeReplica(t *testing.T) {
	t.Parallel()
	primary, replica := fakenode.New("primary"), fakenode.New("replica")
	checkReplica(t, pair{
		primary: Subject{Node: primary, Data: primary},
		replica: Subject{Node: replica, Data: replica},
		follow:  func() { primary.ShowReplicas(1, 0); replica.Demote(primary) },
		promote: func() { primary.ShowReplicas(0, 0); replica.Promote() },
		reboot:  primary.Reboot,
	})
}

func TestRedisReplica(t *testing.T) {
	t.Parallel()
	redisproc.Require(t)
	servers := redisproc.ForTest(t, 2, redisproc.WithConfig("save 3600 1"))
	primary, _ := overRedis(t, servers[0].Addr())
	replica, _ := overRedis(t, servers[1].Addr())
	replicaOf := func(of *redisproc.Node) func() {
		return func() {
			if err := servers[1].ReplicaOf(of); err != nil {
				t.Fatal(err)
			}
		}
	}
	reboot := func() {
		const empty = false
		if err := servers[0].Restart(empty); err != nil {
			t.Fatal(err)
		}
	}
	checkReplica(t, pair{primary: primary, replica: replica,
		follow: replicaOf(servers[0]), promote: replicaOf(nil), reboot: reboot})
}

// checkReplica checks what the restart guard assumes about Redis replicas and their promotion.
func checkReplica(t *testing.T, p pair) {
	t.Helper()
	const maxTTL = time.Minute
	primary, replica := newFixture(t, p.primary), newFixture(t, p.replica)
	replica.keys = primary.keys
	if m := primary.readDataset(); m.Former != "" || m.Replicas != "0" {
		t.Errorf("alone: got %+v, want no former replication ID and no replicas", m)
	}

	p.follow()
	primary.eventually("INFO shows that the replica has acknowledged a write", func() bool {
		primary.Data.Set(primary.keys.Lock, "ql1:me/1", time.Minute)
		return primary.readDataset().Replicas == "1"
	})
	first := primary.readDataset()
	reply := primary.admitWith(first, maxTTL, "", script.Done)
	if got, want := reply.VotesFrom-reply.Since, maxTTL+lag; got != want || reply.Servers != 2 {
		t.Errorf("with a replica: quarantine of %v, want %v; %d servers, want 2", got, want,
			reply.Servers)
	}
	if info := replica.info(); !strings.Contains(info, "role:slave\r\n") ||
		replica.readDataset().Identity != first.Identity {
		t.Errorf("replica's INFO: got %q, want role:slave and the primary's replication ID", info)
	}
	p.follow()
	replica.eventually("the replica has the lock and the record", func() bool {
		text, _ := replica.Data.Get(replica.keys.Lock)
		record, _ := replica.Data.HGet(replica.keys.Node, "servers")
		return text == "ql1:me/1" && record == first.Identity+" 2"
	})
	replica.extend("ql1:other/1", time.Hour, week, script.OtherOwner)
	for _, c := range []*script.Command{
		Extend(replica.keys, "ql1:me/1", time.Hour, week), replica.request("ql1:other/1").Command(),
		Release(replica.keys, "ql1:me/1", 0),
		Admit(replica.keys, maxTTL, lag, "renew", first),
	} {
		replica.wantError(c, "READONLY")
	}
	replica.wantHolder("ql1:me/1")

	p.promote()
	promoted := replica.readDataset()
	if promoted.Identity == first.Identity || promoted.Former != first.Identity {
		t.Errorf("promoted: got %+v, want a new replication ID, with the primary's as the former",
			promoted)
	}
	reply = replica.admitWith(promoted, maxTTL, "", script.Done)
	if got, want := reply.VotesFrom-reply.Since, maxTTL+lag; got != want || reply.Servers != 1 {
		t.Errorf("promoted: quarantine of %v, want %v; %d servers, want 1", got, want,
			reply.Servers)
	}
	replica.acquire(replica.guarded("ql1:other/1", promoted.Identity, maxTTL), script.Quarantined)
	replica.release("ql1:me/1", script.Done)

	p.reboot()
	primary.eventually("the old primary answers", func() bool {
		_, err := primary.Node.Describe(t.Context())
		return err == nil
	})
	rebooted := primary.readDataset()
	if rebooted.Process != "" && rebooted.Former != first.Identity { // Redis 6 shows neither
		t.Errorf("rebooted: got %+v, want the former replication ID %s", rebooted, first.Identity)
	}
	primary.admitWith(rebooted, maxTTL, "", script.TooFewServers)
}

// readDataset parses INFO.
func (f *fixture) readDataset() (m Dataset) {
	f.Helper()
	connected := 0
	for line := range strings.Lines(f.info()) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		switch {
		case key == "master_replid":
			m.Identity = value
		case key == "master_replid2" && strings.Trim(value, "0") != "":
			m.Former = value
		case strings.Contains(value, "state=online") && !strings.Contains(value, "offset=0,"):
			connected++
		}
	}
	m.Replicas = fmt.Sprint(connected)
	server, err := f.Node.Describe(f.Context())
	if err != nil {
		f.Fatal(err)
	}
	if server.Replicated != "" {
		m.Process = server.RunID + "/" + server.Replicated
	}
	return m
}

// info returns the answer to INFO replication.
func (f *fixture) info() string {
	f.Helper()
	batch := &redisnode.Batch{WantReplication: true}
	f.execBatch(batch)
	if batch.ReplicationErr != nil {
		f.Fatal(batch.ReplicationErr)
	}
	return batch.Replication
}
