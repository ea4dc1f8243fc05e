// Package round answers one question: what did the nodes answer to one command?
//
// A [Round] sends the command, and reports as soon as further answers cannot change the outcome.
// Its [Kind] says when that is. Later answers are still counted.
package round
