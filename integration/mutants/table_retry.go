package mutants

// retryMutants break WithTimeout and WithRetry.
var retryMutants = []Mutant{
	{
		Name:    "a permanent error is retried",
		Rule:    "Permanent ends the retries",
		File:    "schedule/retry.go",
		Old:     "errors.As(err, new(permanentError))",
		New:     "false",
		Package: "./schedule",
		Run:     "^(TestRetryStops)$",
	},
	{
		Name:    "Shutdown waits for a backoff",
		Rule:    "Shutdown ends a backoff immediately",
		File:    "schedule/retry.go",
		Old:     "case <-r.shutdown.Done():",
		New:     "",
		Package: "./schedule",
		Run:     "^(TestShutdownInBackoffFailsTheRun)$",
	},
	{
		Name:    "a retry starts after its run's context has ended",
		Rule:    "no call starts without the run lock",
		File:    "schedule/retry.go",
		Old:     "case ctx.Err() != nil:\n\t\t\treturn err",
		New:     "case ctx.Err() != nil:",
		Package: "./schedule",
		Run:     "^(TestNoRetryWithoutTheRunLock)$",
	},
	{
		Name:    "a timeout hides the loss of the run lock",
		Rule:    "a stalled run sees the loss of its lock on the first check",
		File:    "schedule/retry.go",
		Old:     "&callContext{Context: limited, run: ctx}",
		New:     "limited",
		Package: "./schedule",
		Run:     "^(TestTimeoutContextChecksTheRunLock)$",
	},
	{
		Name:    "Shutdown in a backoff ends the attempts",
		Rule:    "a run that Shutdown stops in a backoff gets its next attempt",
		File:    "schedule/runner.go",
		Old:     " || errors.Is(err, errNotRetried)",
		New:     "",
		Package: "./schedule",
		Run:     "^(TestShutdownInBackoffInterruptsTheAttempt)$",
	},
}
