package quorum

import (
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// TestWorkersStayForAMoment: the goroutine that carried a batch also carries the next one if that
// comes soon. Otherwise it ends. No goroutine may be left at the end of the bubble.
func TestWorkersStayForAMoment(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		over := make(chan struct{})
		c := newWorkers(over)
		send := func(takes time.Duration) <-chan string {
			by := make(chan string, 1)
			c.carry(func() {
				time.Sleep(takes)
				by <- goroutine()
			})
			return by
		}
		first := <-send(0)
		synctest.Wait()
		time.Sleep(workerStays - 1)
		if again := <-send(0); again != first {
			t.Errorf("%s carried the first batch, %s one that came soon", first, again)
		}
		synctest.Wait()
		one, two := send(time.Second), send(time.Second)
		a, b := <-one, <-two
		if a == b || a != first {
			t.Errorf("two batches at once are carried by %s and %s, want %s and another", a, b, first)
		}
		time.Sleep(workerStays + 1)
		if late := <-send(0); late == a || late == b {
			t.Errorf("%s is there still", late)
		}
		synctest.Wait()
		close(over)
		synctest.Wait()
		<-send(0) // what is left to free is sent then
	})
}

// goroutine returns the name of the caller's goroutine.
func goroutine() string {
	text := make([]byte, 64)
	name, _, _ := strings.Cut(string(text[:runtime.Stack(text, false)]), " [")
	return name
}
