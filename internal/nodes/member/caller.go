package member

import (
	"context"
	"reflect"
)

// A callerReceiver is a Receiver that knows the context of the call that has made its requests.
type callerReceiver interface {
	// Caller returns that context, or nil for background work.
	Caller() context.Context
}

// callerValues returns the context for the hooks of the node's client. It never ends. If the batch
// serves only one caller, it has the values of that caller's context, such as the span of a trace.
func (b *sentBatch) callerValues() context.Context {
	var lone context.Context
	for _, r := range b.requests {
		to, ok := r.to.(callerReceiver)
		if !ok {
			continue
		}
		switch ctx := to.Caller(); {
		case ctx == nil, ctx == context.Background():
		case lone == nil:
			lone = ctx
		case reflect.TypeOf(ctx).Kind() != reflect.Pointer || ctx != lone: // others can panic in !=
			return context.Background()
		}
	}
	if lone == nil {
		return context.Background()
	}
	return context.WithoutCancel(lone)
}
