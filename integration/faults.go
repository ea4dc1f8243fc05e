package integration

import (
	"fmt"
	"slices"
	"strings"
)

// recordFault adds a fault. n.mu must be held.
func (n *Node) recordFault(name string) {
	if !slices.Contains(n.faults, name) {
		n.faults = append(n.faults, name)
	}
}

// recoveries are the operations that end a fault. They are not recorded.
var recoveries = []string{"start", "unpause", "heal"}

// faultCommands are the commands that change a server or its data. The value is the number of
// leading words that name the fault.
var faultCommands = map[string]int{
	"ACL SETUSER": 2, "BGSAVE": 1, "CLIENT KILL": 2, "CLIENT PAUSE": 4, "CONFIG SET": 3, "DEL": 1,
	"EVAL": 2, "FLUSHALL": 1, "HSET": 1, "REPLICAOF": 1, "SCRIPT FLUSH": 2, "SENTINEL FAILOVER": 2,
	"SET": 1, "CLUSTER FAILOVER": 2, "MIGRATE": 1,
}

// faultName returns the name under which a command is recorded, or "" if it changes nothing.
func faultName(command []any) string {
	words := make([]string, len(command))
	for i, word := range command {
		words[i] = fmt.Sprint(word)
	}
	text := strings.Join(words, " ")
	for change, count := range faultCommands {
		if text == change || strings.HasPrefix(text, change+" ") {
			return strings.Join(words[:min(count, len(words))], " ")
		}
	}
	return ""
}
