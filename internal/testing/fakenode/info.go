package fakenode

import (
	"crypto/sha1"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
)

// noReplid is what Redis shows as the second identity if there is none.
const noReplid = "0000000000000000000000000000000000000000"

// An identity has the ids that INFO shows of a process and its memory.
type identity struct {
	serial   int
	runID    string // of the process
	replid   string // of the memory
	replid2  string // that of the memory before a promotion
	slave    bool
	replicas int // that are there
	least    int // min-replicas-to-write
}

// renew makes the ids of a new process. No id is ever used twice, and each run of a test has the
// same ones.
func (id *identity) renew(name string) {
	id.serial++
	id.runID = sum(name, id.serial, "process")
	id.replid, id.replid2 = sum(name, id.serial, "memory"), noReplid
}

// promote makes the ids of a replica that becomes a master.
func (id *identity) promote(name string) {
	id.serial++
	id.replid, id.replid2 = sum(name, id.serial, "memory"), id.replid
}

func sum(name string, serial int, what string) string {
	sum := sha1.Sum(fmt.Appendf(nil, "%s/%d/%s", name, serial, what))
	return hex.EncodeToString(sum[:])
}

// Identity returns the node's master_replid. A replica has that of its primary.
func (n *Node) Identity() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.identity.replid
}

// RunID returns the id of the process.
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
	line := func(key, value string) { // without fmt, because every vote asks for it
		b.WriteString(key)
		b.WriteByte(':')
		b.WriteString(value)
		b.WriteString("\r\n")
	}
	b.WriteString("# Replication\r\n")
	if id.slave {
		line("role", "slave")
		line("master_host", "127.0.0.1")
		line("master_port", "6379")
		line("master_link_status", "up")
	} else {
		line("role", "master")
	}
	line("connected_slaves", strconv.Itoa(id.replicas))
	if id.least > 0 {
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
