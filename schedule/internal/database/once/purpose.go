package once

import "context"

// A Purpose says why Store.Advance is called. A Store that limits its open transactions can use the
// Purpose to let some calls begin without waiting for running ticks. The Purpose is a value of the
// context, so it reaches the Store even if a user has wrapped the Store.
type Purpose int

// The purposes.
const (
	ForTick    Purpose = iota // a run that waits for its turn, or a check that one could begin
	ForRequest                // the first try of a manual run or a rerun, which has no slot
	ForMove                   // no job runs, so the transaction is short and needs one connection
)

type purposeKey struct{}

// WithPurpose returns the context for a call of Store.Advance.
func WithPurpose(ctx context.Context, p Purpose) context.Context {
	return context.WithValue(ctx, purposeKey{}, p)
}

// PurposeOf returns the Purpose of a call of Store.Advance. The default is ForTick.
func PurposeOf(ctx context.Context) Purpose {
	p, _ := ctx.Value(purposeKey{}).(Purpose)
	return p
}
