package quorum

import (
	"context"
	"errors"
)

// Admit makes the nodes in the set vote at once, for an operator who knows that they hold no
// forgotten lock. It blocks until all have answered, at most NodeTimeout, or until ctx ends. The
// errors are those of nodes that could not be admitted.
func (e *Engine) Admit(ctx context.Context, nodes Set) (errs []NodeErr) {
	refusals, answered := askEach(ctx, e, nodes, (*sender).letVote)
	for i, err := range refusals {
		if !answered.Has(i) && nodes.Has(i) {
			err = errNodeTimeout
		}
		if err != nil {
			errs = append(errs, NodeErr{Node: i, Err: cutShort(ctx, err)})
		}
	}
	return errs
}

// letVote makes the node vote at once, because an operator said so.
func (s *sender) letVote(ctx context.Context) error { return errors.Join(s.meetAnew(ctx, "vote")) }

// meetAnew is like introduce, but does not rely on anything that is known of the node. Its memory
// may have changed since the last contact without anybody noticing.
func (s *sender) meetAnew(ctx context.Context, mode string) (refusal, err error) {
	s.askWhetherBack()
	check := s.checkFacts
	if s.factsAreOld() {
		check = s.readFacts
	}
	seen, refusal, err := check(ctx)
	if refusal != nil || err != nil || !s.engine.set.Guard {
		return refusal, err
	}
	return s.admit(ctx, mode, seen)
}
