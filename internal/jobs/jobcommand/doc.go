// Package jobcommand answers one question: which keys and arguments does each script of jobs get?
//
// A [Builder] makes the commands of one client, in the manner of package command. It does no I/O.
package jobcommand
