package clock

import "context"

// WithCheck returns a context like ctx whose Err and Done first call check. check should read the
// clocks, and cancel ctx if its time is up. A process that was frozen then sees that at once, even
// before a timer has fired.
func WithCheck(ctx context.Context, check func()) context.Context {
	return &checkedContext{Context: ctx, check: check}
}

type checkedContext struct {
	context.Context
	check func()
}

// Err implements context.Context.
func (c *checkedContext) Err() error {
	c.check()
	return c.Context.Err()
}

// Done implements context.Context.
func (c *checkedContext) Done() <-chan struct{} {
	c.check()
	return c.Context.Done()
}
