package model

import "slices"

// Table returns all rows, grouped by model. Rows with the same bounds are adjacent, starting with
// the row that enables all rules.
func Table() []Row {
	return slices.Concat(exclusionRows(), fencingRows(), guardRows(), lateRows(), retryRows(), replicasRows(), tickRows(), voteRows())
}
