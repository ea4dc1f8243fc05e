package lists

import (
	"slices"
	"testing"

	"github.com/quorumlock/quorumlock/internal/nodes/nodeplan"
)

// After a rollback, docs/changing-nodes.md has the operator empty the nodes that the deploy
// switched on, and repeat its steps. That includes admitting a node that has lost its data.
func TestADeployCanBeRepeatedOnEmptiedNodes(t *testing.T) {
	var retries []Change
	for _, c := range All(1, 3, 5)() {
		for i := 1; i < len(c); i++ {
			again, before := c[i], c[i-1].List
			again.Empty = slices.DeleteFunc(slices.Clone(again.Addrs), func(a string) bool {
				return slices.Contains(again.Joining, a) ||
					(slices.Contains(before.Addrs, a) && !slices.Contains(before.Joining, a))
			})
			retries = append(retries,
				slices.Concat(c[:i+1], []nodeplan.Deploy{{List: before}, again}, c[i+1:]))
		}
	}
	report := Check(Config{Rules: Sound(), Changes: func() []Change { return retries },
		Writes: []Write{Lock, Token, Tick, LateTick, Pause}}, 5_000_000)
	if !report.Exhausted || report.Violation != "" {
		t.Errorf("%+v, want all states seen and no violation", report)
	}
}
