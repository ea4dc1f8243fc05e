// Package redsyncpool runs code written for redsync v4 on the nodes of a redlock.Client, over the
// same connections. Both libraries use the same keys, so their locks exclude each other.
//
// The package is meant for migration; docs/migrating.md has the steps. It does not
// improve redsync's locks. They have no fencing token, no renewal and no restart guard, so two
// processes can hold such a lock after a node restarts without its data.
//
//	redlock.New(redlock.Config{...}) ──┬── client.Lock(ctx, name)
//	                                   └── redsync.New(redsyncpool.Pools(client)...)
//
// No other package of this module makes a program depend on redsync.
package redsyncpool
