package integration

import (
	"fmt"
	"runtime/pprof"
	"strings"
	"testing"
	"time"
)

// Goroutines inherit their parent's pprof labels. This file uses a label to find the goroutines of
// one test.

// goroutines tracks a test's goroutine and all goroutines that it starts from now on.
type goroutines struct {
	*fixture
	label string
}

func (f *fixture) goroutines() *goroutines {
	pprof.SetGoroutineLabels(pprof.WithLabels(f.Context(), pprof.Labels("test", f.Name())))
	return &goroutines{fixture: f, label: fmt.Sprintf("%q:%q", "test", f.Name())}
}

// stacks returns their stacks, as in a goroutine profile: "3 @ 0x…", labels, frames.
func (g *goroutines) stacks() (own []string) {
	var profile strings.Builder
	g.must(pprof.Lookup("goroutine").WriteTo(&profile, 1))
	_, all, _ := strings.Cut(profile.String(), "\n")
	for stack := range strings.SplitSeq(all, "\n\n") {
		// Ignore idle HTTP connections. They lead to the container engine; the product uses no
		// HTTP.
		if strings.Contains(stack, g.label) && !strings.Contains(stack, "net/http.(*persistConn)") {
			own = append(own, stack)
		}
	}
	return own
}

func (g *goroutines) count() (count int) {
	for _, stack := range g.stacks() {
		n := 0
		_, err := fmt.Sscan(stack, &n)
		g.must(err)
		count += n
	}
	return count
}

// waitForAtMost fails the test unless the number of goroutines soon falls to limit.
func (g *goroutines) waitForAtMost(limit int) {
	g.Helper()
	if !g.eventually(20*time.Second, func() bool { return g.count() <= limit }) {
		g.Errorf("%d goroutines, want %d:\n%s", g.count(), limit, strings.Join(g.stacks(), "\n\n"))
	}
}

func TestGoroutinesOfATestAreCounted(t *testing.T) {
	t.Parallel()
	g := (&fixture{T: t}).goroutines()
	end := make(chan struct{})
	for range 3 {
		go func() {
			go func() { <-end }()
			<-end
		}()
	}
	if !g.eventually(10*time.Second, func() bool { return g.count() == 7 }) {
		t.Errorf("got %d, want the test's own and 6", g.count())
	}
	close(end)
	g.waitForAtMost(1)
}
