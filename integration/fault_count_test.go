package integration

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
)

// This file counts the faults that were tested. A row is one passed test with all the faults that
// it injected. "make integration" prints the number of rows, and fails if it falls below a minimum.

// rowsVariable names the file that the rows are written to.
const rowsVariable = "QUORUMLOCK_ROWS"

var rows struct {
	mu     sync.Mutex
	faults map[string]map[string]int // by row and fault: the number of nodes that had it
}

// countFaults adds a row with the faults of these nodes when the test ends.
func countFaults(t *testing.T, nodes []*Node) {
	t.Cleanup(func() {
		if t.Failed() || t.Skipped() {
			return
		}
		for _, n := range nodes {
			for _, name := range n.Faults() {
				countFault(t.Name(), name)
			}
		}
	})
}

func countFault(row, fault string) {
	rows.mu.Lock()
	defer rows.mu.Unlock()
	if rows.faults == nil {
		rows.faults = map[string]map[string]int{}
	}
	if rows.faults[row] == nil {
		rows.faults[row] = map[string]int{}
	}
	rows.faults[row][fault]++
}

// writeRows writes a line for each row, and then how many rows and kinds of fault there were.
func writeRows() error {
	path := os.Getenv(rowsVariable)
	if path == "" {
		return nil
	}
	rows.mu.Lock()
	defer rows.mu.Unlock()
	kinds := map[string]bool{}
	var text strings.Builder
	for _, row := range slices.Sorted(maps.Keys(rows.faults)) {
		fmt.Fprintf(&text, "%s:", row)
		for i, name := range slices.Sorted(maps.Keys(rows.faults[row])) {
			kinds[name] = true
			if i > 0 {
				text.WriteString(",")
			}
			fmt.Fprintf(&text, " %s x%d", name, rows.faults[row][name])
		}
		fmt.Fprintln(&text)
	}
	fmt.Fprintf(&text, "kinds of fault: %s\n", strings.Join(slices.Sorted(maps.Keys(kinds)), ", "))
	fmt.Fprintf(&text, "%d rows with faults of %d kinds\n", len(rows.faults), len(kinds))
	return os.WriteFile(path, []byte(text.String()), 0o644)
}

// finishRows calls writeRows. It returns the exit status of the tests, or 1 if they passed and the
// rows could not be written.
func finishRows(status int) int {
	if err := writeRows(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return cmp.Or(status, 1)
	}
	return status
}
