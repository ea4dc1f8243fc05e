package vote_test

import (
	"fmt"

	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A round on three nodes ends as soon as the pending reply cannot change the verdict.
func ExampleDecide() {
	granted, failed := vote.Vote{Kind: vote.Granted}, vote.Vote{Kind: vote.Failed}
	pending, refused := vote.Vote{Kind: vote.Pending}, vote.Vote{Kind: vote.Refused, Holder: "web-2"}

	fmt.Println(vote.Decide([]vote.Vote{granted, granted, pending}))
	fmt.Println(vote.Decide([]vote.Vote{refused, refused, pending}))
	fmt.Println(vote.Decide([]vote.Vote{failed, failed, pending}))
	fmt.Println(vote.Decide([]vote.Vote{granted, refused, pending}))
	fmt.Println(vote.Decide([]vote.Vote{granted, refused, failed}))

	// Output:
	// won
	// held
	// no quorum
	// undecided
	// split
}
