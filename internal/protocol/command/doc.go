// Package command answers one question: which keys and arguments does each script get?
//
// A [Builder] makes the commands of one client. It does no I/O. Locking is fast enough for
// allocations to matter, so the Builder converts recurring arguments to interface values once, and
// reuses the arguments that consecutive commands have in common.
//
// Package jobcommand has the commands of jobs.
package command
