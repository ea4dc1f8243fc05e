// Package exclusion models the guarantee of the lock: there are never two valid holders at once.
//
// The model has three nodes, and clients whose attempts acquire, extend, repair and unlock. All
// share one clock that counts whole units, so a validity ends exactly when the oldest key that
// supports it expires. Drift is not modeled. A message to a node may arrive at any later time and
// in any order. Nodes may restart, empty or from a snapshot.
//
// The model checks the elementary rules (majority, owner token, validity from the first byte,
// restart guard) and these rules from docs/protocol-review.md:
//
//   - P1: a repair is subject to the same checks as an acquire.
//   - P2: every attempt has a fresh owner token.
//   - P4: an extend never shortens a key.
package exclusion
