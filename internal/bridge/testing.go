package bridge

import "sync/atomic"

// Unguarded counts the calls of redlocktest.DisableRestartGuard that are in effect. While it is
// positive, redlock.New returns clients without the restart guard.
var Unguarded atomic.Int32
