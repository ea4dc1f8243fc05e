package vote

import "github.com/quorumlock/quorumlock/integration/model/search"

const (
	maxNodes    = 5
	maxAttempts = 6
)

// Rules has a switch for each rule of the protocol. Labels such as V2 refer to the package comment.
type Rules struct {
	// LeaderStays: the contender with the most nodes keeps them and asks the other nodes again.
	// Without this rule, every contender without a majority yields.
	LeaderStays bool
	// BreakTies: in a tie, the contender with the smallest token stays. Without this rule, all tied
	// contenders yield.
	BreakTies bool
	// Reevaluate: a contender that stays counts again after each reply. Without this rule, a
	// contender that has stayed once never yields (V4).
	Reevaluate bool
	// RetryTimeouts: before it yields, a contender retries the nodes that did not reply (V2).
	RetryTimeouts bool
	// FreshToken: a new attempt has a new token (V3).
	FreshToken bool
}

// Sound returns the protocol with all rules enabled.
func Sound() Rules {
	return Rules{
		LeaderStays:   true,
		BreakTies:     true,
		Reevaluate:    true,
		RetryTimeouts: true,
		FreshToken:    true,
	}
}

// Config describes one check: the rules, and the bounds within which all runs are explored.
type Config struct {
	Rules Rules
	// Nodes is 3 or 5, of which DeadNodes never answer.
	Nodes, DeadNodes int
	// Contenders is the number of contenders. Each starts once, at any time.
	Contenders int
	// Retry lets each contender that has yielded make one new attempt, once its releases have
	// arrived and no contender has a majority.
	Retry bool
	// Alone cuts the first contender off from all nodes but one.
	Alone bool
	// Losses is how many replies may be lost or acquires may arrive late. Crashes is how many
	// contenders may die while they ask.
	Losses, Crashes uint8
}

// Check explores the model within the bounds of c and up to limit states. A state counts as stuck
// if a contender is alive but none can win any more.
func Check(c Config, limit int) search.Report {
	m := newModel(c)
	return search.Run[State](m, limit, true).ReportStuck(m.hasWinner, m.anyAlive)
}
