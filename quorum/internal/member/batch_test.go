package member

import (
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A worker also runs the next task if that comes soon, and ends otherwise. The synctest bubble
// fails the test if a worker is left at the end.
func TestIdleWorkersAreReusedBriefly(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		stopped := make(chan struct{})
		w := newWorkers(stopped)
		run := func(duration time.Duration) <-chan string {
			worker := make(chan string, 1)
			w.run(func() {
				time.Sleep(duration)
				worker <- goroutineName()
			})
			return worker
		}
		first := <-run(0)
		synctest.Wait()
		time.Sleep(workerIdleTimeout - 1)
		if second := <-run(0); second != first {
			t.Errorf("%s ran the first task and %s the second, want the same worker", first, second)
		}
		synctest.Wait()
		one, two := run(time.Second), run(time.Second)
		a, b := <-one, <-two
		if a == b || a != first {
			t.Errorf("%s and %s ran two concurrent tasks, want %s and another", a, b, first)
		}
		time.Sleep(workerIdleTimeout + 1)
		if late := <-run(0); late == a || late == b {
			t.Errorf("%s outlived the idle timeout", late)
		}
		synctest.Wait()
		close(stopped)
		synctest.Wait()
		<-run(0) // releases are still sent after a stop
	})
}

// goroutineName returns the name of the calling goroutine.
func goroutineName() string {
	text := make([]byte, 64)
	name, _, _ := strings.Cut(string(text[:runtime.Stack(text, false)]), " [")
	return name
}
