// Package vote models contention: several contenders ask for one lock at the same time and split
// the votes. There must never be two winners, and a winner must emerge whatever the order of the
// messages.
//
// The model has three or five nodes. Contenders ask all nodes, count the votes of each contender,
// and then stay, ask again or yield. There is no clock. A reply may arrive at any time or be lost,
// an acquire may arrive late, and a contender may die. A key remains until its contender releases
// it, so a dead holder shows up as a lock that no contender can win. The model checks these
// failures:
//
//   - V1: contenders that see the same votes disagree on the leader.
//   - V2: all contenders give up, because an answer was lost (a), the leader crashed (b), or it
//     reaches only one node (c).
//   - V3: the votes for two attempts of another client are added up.
//   - V4: two contenders both believe that they lead, and neither checks again.
//
// The search on the real code checks only that there are never two winners.
package vote
