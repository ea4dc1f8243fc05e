package fakenode

import (
	"crypto/sha1"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
)

// noReplid is the value of master_replid2 when there is no previous replication ID.
const noReplid = "0000000000000000000000000000000000000000"

// identity holds the IDs and the replication state that INFO reports.
type identity struct {
	serial      int
	runID       string // identifies the process
	replid      string // identifies the dataset
	replid2     string // the replication ID before a promotion
	isReplica   bool
	replicas    int // number of connected replicas
	minReplicas int // min-replicas-to-write
}

// renew generates the IDs of a new process. No ID is used twice, and each run of a test gets the
// same IDs.
func (id *identity) renew(name string) {
	id.serial++
	id.runID = makeID(name, id.serial, "process")
	id.replid, id.replid2 = makeID(name, id.serial, "memory"), noReplid
}

// promote generates the IDs of a replica that becomes a primary.
func (id *identity) promote(name string) {
	id.serial++
	id.replid, id.replid2 = makeID(name, id.serial, "memory"), id.replid
}

func makeID(name string, serial int, what string) string {
	sum := sha1.Sum(fmt.Appendf(nil, "%s/%d/%s", name, serial, what))
	return hex.EncodeToString(sum[:])
}

// ReplicationID returns the node's master_replid. A replica has the ID of its primary.
func (n *Node) Identity() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.identity.replid
}

// RunID returns the ID of the process.
func (n *Node) RunID() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.identity.runID
}

// infoLength is a little more than the length of INFO for a node without replicas.
const infoLength = 320

// info returns the answer to INFO replication. Called with n.mu held.
func (n *Node) info() (string, error) {
	if err := n.refusals.of("info"); err != nil {
		return "", err
	}
	id := &n.identity
	var b strings.Builder
	b.Grow(infoLength)
	line := func(key, value string) { // avoids fmt, because every vote reads INFO
		b.WriteString(key)
		b.WriteByte(':')
		b.WriteString(value)
		b.WriteString("\r\n")
	}
	b.WriteString("# Replication\r\n")
	if id.isReplica {
		line("role", "slave")
		line("master_host", "127.0.0.1")
		line("master_port", "6379")
		line("master_link_status", "up")
	} else {
		line("role", "master")
	}
	line("connected_slaves", strconv.Itoa(id.replicas))
	if id.minReplicas > 0 {
		line("min_slaves_good_slaves", strconv.Itoa(id.replicas))
	}
	for i := range id.replicas {
		line(fmt.Sprintf("slave%d", i), "ip=127.0.0.1,port=6380,state=online,offset=14,lag=0")
	}
	line("master_failover_state", "no-failover")
	line("master_replid", id.replid)
	line("master_replid2", id.replid2)
	line("master_repl_offset", "0")
	line("second_repl_offset", "-1")
	return b.String(), nil
}
