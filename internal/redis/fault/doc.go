// Package fault says why a node does not vote, and what an operator should do about it. Errors, the
// log, the status page and the command all take those words from here. It does no I/O.
//
// Our own errors get their [Cause] where they arise. Package diagnosis finds that of all others.
//
// No remedy destroys data, and none is guessed: for an unknown error, the reader is sent to the
// node's own words. If a symptom has several causes, the remedy names the likely ones, each with
// its condition. TestRealEachRemedyWorks in package servertest follows the remedies on real
// servers.
package fault
