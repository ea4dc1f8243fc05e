// Package exclusion models the guarantee of the lock: there are never two valid holders at once.
//
// The model has three nodes, and clients whose attempts acquire, extend, repair and unlock. Nodes
// and clients share one integer clock, so a lock stops being valid exactly when the oldest key of
// its majority expires.
// Drift is not modeled. A message to a node may arrive at any later time and
// in any order. Nodes may restart, empty or from a snapshot.
//
// The search on the real code (internal/testing/scenes/search) has the elementary rules, such as
// the majority and the restart guard. This model covers a race that the search does not reach: a
// rival's bid stays open while a node restarts and the holder repairs its key there. Its rule is:
//
//   - P1: a repair is subject to the same checks as an acquire.
package exclusion
