package elector

// The tests use schedule.Elector where they can. These are for the others.

var (
	ErrWithinGuard = errWithinGuard
	Confirm        = (*Elector).confirm
)

func (e *Elector) Stopped() <-chan struct{} { return e.stopped }
