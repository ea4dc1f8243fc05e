//go:build unix

package replicaproc

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/ticktest"
)

func TestAGroupKeepsWholeLinesAndNoticesFailures(t *testing.T) {
	t.Parallel()
	long.Processes(t)
	for script, want := range map[string]struct{ stop, group string }{
		"true":                    {"<nil>", "<nil>"},
		"printf 3; kill -9 $$":    {"killed", "<nil>"},
		"echo three":              {"<nil>", `a wrote "three"`},
		"echo broken >&2; exit 1": {"broken", "broken"},
	} {
		var g Group[int]
		defer g.Kill()
		r, err := g.Start("a", exec.Command("sh", "-c", "echo 1; read line; echo 2; "+script))
		if err == nil {
			_, err = g.Await(t.Context(), time.Minute, func(e int) bool { return e == 1 })
		}
		if err != nil {
			t.Fatal(err)
		}
		stop, group := fmt.Sprint(r.Stop(time.Minute)), fmt.Sprint(g.Err())
		if got := g.Events(nil); !slices.Equal(got, []int{1, 2}) ||
			!strings.Contains(stop, want.stop) || !strings.Contains(group, want.group) {
			t.Errorf("%s: got %v, %q and %q, want [1 2] and %q", script, got, stop, group, want)
		}
	}
}

// A lenientTB collects errors instead of failing.
type lenientTB struct {
	testing.TB
	faults *ticktest.Faults
}

func (tb lenientTB) Errorf(format string, args ...any) { tb.faults.Errorf(format, args...) }

func TestTicksAreJudgedAfterTheLastReplicaHasExited(t *testing.T) {
	t.Parallel()
	long.Processes(t)
	for ticks, want := range map[string]string{"1,2": "[]", "1,2,1": "ran twice", "": "no run"} {
		var faults ticktest.Faults
		t.Run(ticks, func(t *testing.T) {
			var g *TestGroup[[]int64]
			g = ForTest[[]int64](lenientTB{t, &faults}, func() *ticktest.Record {
				if g.Replicas()[0].Running() {
					t.Error("the replica can still run a tick")
				}
				record := new(ticktest.Record)
				for _, tick := range slices.Concat(g.Events(nil)...) {
					record.Add(ticktest.Run{At: time.Unix(tick, 0)})
				}
				return record
			})
			_, err := g.Start("a", exec.Command("sh", "-c", "echo '["+ticks+"]'; read line"))
			if err == nil {
				_, err = g.Await(t.Context(), time.Minute, nil)
			}
			if err != nil {
				t.Fatal(err)
			}
		})
		if got := fmt.Sprint(faults); !strings.Contains(got, want) {
			t.Errorf("ticks %q: got %s, want %q", ticks, got, want)
		}
	}
}
