// Package fencing models the guarantee of fencing tokens: each holder gets a larger token than the
// previous holder.
//
// The model has three nodes, each with a fencing counter. Clients propose a number, count the
// replies, raise the counter if the nodes disagree, and may repair their key. The nodes' clocks
// show the true time, and the clients' clocks are off by a bounded amount. A validity may end at
// any moment, so the model needs no clock for holding and releasing. It assumes that a node that
// lost its data does not vote until the locks it lost have ended; package guard checks that.
//
// The search on the real code (internal/testing/scenes/search) shows that the raise, F1 and the
// floor are needed. This model adds the cap, a raise that arrives after its key has gone, and
// deleted counters. It has these rules:
//
//   - F1: every grant increases the counter.
//   - F2: a proposal is capped by the node's time, and a node that lost its counter starts above
//     every token that it can have issued.
//   - F3: tokens grow even if a key that was repaired or granted late lacks the raised token.
//   - F4: a node deletes only a counter that is behind its time, and raises its floor above it.
package fencing
