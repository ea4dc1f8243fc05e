package status

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// maxFutureRows is how many rows with a Since in the future the index names.
const maxFutureRows = 3

// sourceFindings describes the answers of the source that are probably wrong.
func (v view) sourceFindings() (all []*message) {
	if n := v.rows.Contradicted; n > 0 {
		all = append(all, &message{State: "failed", What: fmt.Sprintf("Lookups by name contradict the"+
			" loads for %s, such as %s. These jobs may not run. Make the query with names return the"+
			" same rows", count(n, "row"), excerpt(v.rows.Example))})
	}
	if n := v.rows.Vanished; n > 0 {
		all = append(all, &message{State: "failed", What: fmt.Sprintf("%d of %d rows have been gone"+
			" since %s, and their jobs have stopped. Unless they were deleted, check the query, its"+
			" schema and its permissions", n, v.rows.RowsBefore,
			v.formatTime(v.rows.VanishedAt.Truncate(time.Second)))})
	}
	names := slices.Sorted(maps.Keys(v.rows.FutureSince))
	for _, name := range names[:min(len(names), maxFutureRows)] {
		all = append(all, v.futureSince(name))
	}
	return all
}

// futureSince describes a row whose Since is in the future, or returns nil.
func (v view) futureSince(name string) *message {
	since, ok := v.rows.FutureSince[name]
	if !ok {
		return nil
	}
	return &message{State: "invalid", What: "The row " + excerpt(name) + " has no ticks until " +
		v.formatTime(since.Truncate(time.Second)) + ", because its Since is in the future." +
		" Check that the column has a time zone"}
}
