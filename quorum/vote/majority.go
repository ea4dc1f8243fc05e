package vote

// Majority returns the size of a majority of n nodes, n/2 + 1: any two majorities have a node in
// common. n is the number of configured nodes, not of those that can be reached.
func Majority(n int) int { return n/2 + 1 }
