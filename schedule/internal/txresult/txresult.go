package txresult

import (
	"context"
	"errors"
	"sync"
)

var errRepeated = errors.New("schedule: the transaction did not commit, and the store repeats it")

type listenersKey struct{}

// Notify arranges one call of f, when the transaction of the job that got ctx has ended. The
// argument is nil after a commit. Without such a transaction, Notify returns false instead.
func Notify(ctx context.Context, f func(error)) bool {
	l, ok := ctx.Value(listenersKey{}).(*Listeners)
	if !ok {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.ended {
		l.waiting = append(l.waiting, f)
	}
	return !l.ended
}

// Listeners wait for the transaction of one run. The zero value is ready for use, and the methods
// may be called concurrently.
type Listeners struct {
	mu      sync.Mutex // guards the fields below
	waiting []func(error)
	ended   bool // a job whose connection hangs can outlast its run
}

// Begin returns the context for a call of the job. If the job was called before, the transaction of
// that call has failed, and Begin reports so to its listeners.
func (l *Listeners) Begin(ctx context.Context) context.Context {
	l.report(errRepeated)
	return context.WithValue(ctx, listenersKey{}, l)
}

// End reports the result of the run's last transaction.
func (l *Listeners) End(result error) {
	l.mu.Lock()
	l.ended = true
	l.mu.Unlock()
	l.report(result)
}

func (l *Listeners) report(result error) {
	l.mu.Lock()
	waiting := l.waiting
	l.waiting = nil
	l.mu.Unlock()
	for _, f := range waiting {
		f(result)
	}
}
