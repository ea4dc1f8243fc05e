package diagnosis

import (
	"errors"
	"slices"
	"strings"

	"github.com/quorumlock/quorumlock/internal/redis/fault"
)

// A Finding is a diagnosis, and the nodes that it applies to.
type Finding struct {
	fault.Diagnosis
	Nodes []string
}

// String returns a text such as "a:6379, b:6379: out of memory".
func (f Finding) String() string { return strings.Join(f.Nodes, ", ") + ": " + string(f.Cause) }

// Findings group the nodes that do not vote by their diagnoses. The zero value is empty.
type Findings []Finding

// Add diagnoses a node. It ignores one that votes or is joining.
func (all *Findings) Add(node string, err error) {
	if err == nil || errors.Is(err, fault.ErrJoining) {
		return
	}
	d := Of(err)
	if i := slices.IndexFunc(*all, func(f Finding) bool { return f.Diagnosis == d }); i >= 0 {
		(*all)[i].Nodes = append((*all)[i].Nodes, node)
		return
	}
	*all = append(*all, Finding{d, []string{node}})
}

// Blocking returns the findings that stand in the way of a quorum which lacks so many votes. If
// waiting brings those votes, that is only the wait. Otherwise it is all but the wait.
func (all Findings) Blocking(missing int) Findings {
	i := slices.IndexFunc(all, func(f Finding) bool { return f.Cause == fault.Waiting })
	switch {
	case i < 0:
		return all
	case len(all[i].Nodes) >= missing, len(all) == 1:
		return Findings{all[i]}
	}
	return slices.Concat(all[:i], all[i+1:])
}

// Are reports whether all nodes have this cause, and there is at least one.
func (all Findings) Are(c fault.Cause) bool { return len(all) == 1 && all[0].Cause == c }

// Headline names the cause if there is only one.
func (all Findings) Headline() string {
	if len(all) == 1 {
		return all[0].Headline
	}
	return fault.Unreachable.Headline()
}

// Advice returns one line for each finding, with its nodes, cause and remedy.
func (all Findings) Advice() (lines []string) {
	for _, f := range all {
		lines = append(lines, f.String()+"; "+f.Remedy)
	}
	return lines
}
