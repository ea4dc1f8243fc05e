package wrapper

import "github.com/quorumlock/quorumlock/schedule/internal/tick/runs"

// callFacts is what is known about one call of the user's task.
type callFacts struct {
	hasErrorResult bool // the task can say whether it has finished
	staleArgument  bool // its context argument had ended before the run, as that of a startup has
	startsCanceled bool // gocron's context ended during the claim

	began        bool // the task was called; a repeatable run is not if it has already lost its lock
	failed       bool // it has returned an error, or panicked
	contextEnded bool // the context that it was given has ended, and can have stopped it
	programEnded bool // the context of gocron.WithContext has ended
	canceled     bool // an operator has called Cancel
	edited       bool // Update or RemoveJob has ended its context
}

// ending decides how the run has ended. The first rule that applies decides.
func (f callFacts) ending() runs.Ending {
	failedWithProgram := f.failed && f.programEnded // the task may use that context directly
	stopped := !f.began || f.startsCanceled || f.contextEnded || failedWithProgram
	switch {
	case f.hasErrorResult && !f.failed, !stopped:
		return runs.Returned
	case f.canceled, f.edited && !f.startsCanceled:
		return runs.Unknown
	}
	return runs.Interrupted
}

// succeedsAfterStop reports whether only the task's nil error keeps the run from being interrupted.
func (f callFacts) succeedsAfterStop() bool {
	silent := f
	silent.hasErrorResult = false
	return f.ending() == runs.Returned && silent.ending() == runs.Interrupted
}
