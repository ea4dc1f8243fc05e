package integration

import (
	"context"
	"runtime"
)

// engineSlots limits concurrent work for the container engine. Starting many containers at once on
// few CPUs is no faster, and starves everything else.
var engineSlots = make(chan struct{}, max(1, runtime.NumCPU()/2))

// withEngineSlot waits for a free slot and then calls do.
func withEngineSlot(ctx context.Context, do func() error) error {
	select {
	case engineSlots <- struct{}{}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	defer func() { <-engineSlots }()
	return do()
}
