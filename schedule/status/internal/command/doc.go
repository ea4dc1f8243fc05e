// Package command answers one question: what does an action of the status page do?
//
// It reads a [Command] from a form and executes it through package schedule. Package status
// authorizes the visitor first, and renders the result. This package must not import status.
package command
