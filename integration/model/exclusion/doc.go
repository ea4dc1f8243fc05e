// Package exclusion models the guarantee of the lock: there are never two valid holders at once.
//
// The model has three nodes, and clients whose attempts acquire, extend, repair and unlock. Nodes
// and clients share one integer clock, so a lock stops being valid exactly when the oldest key of
// its majority expires.
// Drift is not modeled. A message to a node may arrive at any later time and
// in any order. Nodes may restart, empty or from a snapshot.
//
// The model checks the elementary rules (majority, owner token, validity counted from the first
// request, restart guard) and these rules:
//
//   - P1: a repair is subject to the same checks as an acquire.
//   - P2: every attempt has a fresh owner token.
//   - P4: an extend never shortens a key.
package exclusion
