// Package mutants checks that the tests notice when a rule is missing. It takes away one rule at a
// time and runs the test that has to fail.
//
// A mutant replaces a text in one source file, which can also be a script. It is built with go's
// -overlay, so nothing in the tree changes. A mutant that does not compile, or whose text is not
// found exactly once, proves nothing and is reported as a fault of the table.
//
// Limits. A mutant that survives shows that a test is missing. If all are caught, that proves only
// that these rules are tested.
//
// Files in reading order: table.go, mutant.go, run.go, cmd/mutants.
package mutants
