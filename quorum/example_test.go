package quorum_test

import (
	"fmt"
	"time"

	"github.com/quorumlock/quorumlock/quorum/vote"
)

// This is the arithmetic of one lock on three nodes, with the defaults of package redlock. Two
// nodes grant the lock within 30 ms, and the third is down.
func Example() {
	const (
		ttl         = 10 * time.Second
		driftFactor = 0.16
		elapsed     = 30 * time.Millisecond
	)
	votes := []vote.Vote{{Kind: vote.Granted}, {Kind: vote.Granted}, {Kind: vote.Failed}}

	fmt.Println("majority:", vote.Majority(len(votes)), "of", len(votes))
	fmt.Println("verdict:", vote.Decide(votes))
	fmt.Printf("validity: %v - %v - %v = %v\n",
		ttl, elapsed, vote.Drift(ttl, driftFactor), vote.Validity(ttl, elapsed, driftFactor))

	// Output:
	// majority: 2 of 3
	// verdict: won
	// validity: 10s - 30ms - 1.602s = 8.368s
}
