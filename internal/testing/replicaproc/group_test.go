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
