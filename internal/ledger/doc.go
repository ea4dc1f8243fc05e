// Package ledger answers one question: what do the stored records say about a tick?
//
// Each node keeps its own record of a job, and the records can disagree: a node may be down, may have
// missed a write, or may have lost its data. This package combines the records. It does no I/O and
// reads no clock. Package quorum fetches the records, and package schedule acts on the result.
package ledger
