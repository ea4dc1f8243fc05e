package schedule

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/quorumlock/quorumlock/internal/safetext"
)

// underWay knows the jobs whose runs are under way here, also those that were removed meanwhile.
type underWay struct {
	mu   sync.Mutex // guards below
	runs map[string]int
}

func (u *underWay) begin(job string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.runs == nil {
		u.runs = make(map[string]int)
	}
	u.runs[job]++
}

func (u *underWay) end(job string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.runs[job]--; u.runs[job] == 0 {
		delete(u.runs, job)
	}
}

// jobs names them for an error, some of them if there are many; "" if there are none.
func (u *underWay) jobs() string {
	u.mu.Lock()
	defer u.mu.Unlock()
	var names []string
	for _, job := range slices.Sorted(maps.Keys(u.runs)) {
		if len(names) == mostNamed {
			names = append(names, fmt.Sprintf("and %d more", len(u.runs)-mostNamed))
			break
		}
		names = append(names, safetext.Quoted(job))
	}
	return strings.Join(names, ", ")
}
