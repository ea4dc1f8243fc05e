package request

type violation uint8

const (
	noViolation violation = iota
	requestRunsTwice
	replacedTwice
	runsUnrequested
	missedThoughRun
	runsThoughNotStarted
	falselyBegun
	showsOlder
)

// Violation describes what went wrong in s.
func (m *model) Violation(s State) string {
	v := s.violation
	if v == noViolation {
		v = m.checkAnswers(&s)
	}
	if v == noViolation {
		v = m.checkReaders(&s)
	}
	return [...]string{
		noViolation:          "",
		requestRunsTwice:     "one request causes two runs",
		replacedTwice:        "a rerun repeats a run that its caller never saw",
		runsUnrequested:      "the tick runs again without a request",
		missedThoughRun:      "reported as missed although it ran",
		runsThoughNotStarted: "a request runs although it was not started",
		falselyBegun:         "begun without a request's commit on a majority",
		showsOlder:           "a reader shows a result older than the rerun",
	}[v]
}

// checkAction returns the violation that occurs if claim k starts or reports the tick now, if any.
func (m *model) checkAction(s *State, k token) violation {
	c := s.claims[k]
	for earlier := token(1); earlier < k; earlier++ {
		if !s.hasRun(earlier) {
			continue
		}
		switch e, r := s.claims[earlier], s.requests[c.request]; {
		case c.intent == toReportMissed:
			return missedThoughRun
		case c.intent == toRunFirst, c.intent == toRetry && (e.intent != toRunFirst || s.ended):
			return runsUnrequested
		case !c.intent.isRequest():
		case e.intent.isRequest() && e.request == c.request:
			return requestRunsTwice
		case earlier > r.replaces && e.intent.isRequest() && !r.blind:
			return replacedTwice
		case earlier > r.replaces && e.intent == toRunFirst && s.restarts == m.Restarts:
			return replacedTwice
		}
	}
	return noViolation
}

// checkAnswers checks the answers that the callers have got or can get now.
func (m *model) checkAnswers(s *State) violation {
	for k, c := range s.claims {
		if c.intent.isRequest() && s.acted.Has(k) && s.requests[c.request].notStarted {
			return runsThoughNotStarted
		}
	}
	for r := range s.made {
		k := m.begun(s, r)
		if k != 0 && (size(s.withRecord(k)) < quorum || !s.claims[k].intent.isRequest()) {
			return falselyBegun
		}
	}
	return noViolation
}

// checkReaders checks every possible reader against the newest rerun that has started or is on a
// majority. A reader is exempt if the only nodes it reaches that took the rerun's commit have lost
// their data.
func (m *model) checkReaders(s *State) violation {
	for k := s.newest; k > 0; k-- {
		if s.claims[k].intent != toRerun || (!s.hasRun(k) && size(s.withRecord(k)) < quorum) {
			continue
		}
		kept := s.where(func(n *node) bool { return n.record >= k })
		for _, set := range majorities {
			if shown := m.status(s, set); set&kept != 0 && shown.known && shown.token < k {
				return showsOlder
			}
		}
		break
	}
	return noViolation
}
