package elector

// The tests use schedule.Elector where they can. These are for the others.

var (
	ErrWithinGuard = errWithinGuard
	ConfirmLease   = (*Elector).confirmLease
)

func (e *Elector) Stopped() <-chan struct{} { return e.stopped }
