// Package mutants checks that the tests notice a missing rule. A mutant removes one rule from the
// code and names the test that must then fail.
//
// A mutant replaces a text in one Go or Lua file. It is built with go's -overlay flag, so the tree
// does not change. The mutants of function bodies and scripts share one build, in which an
// environment variable selects one of them. Each other mutant, as of a constant, has its own build.
// A mutant that does not compile, or whose text is not found exactly once, proves nothing and fails
// the run.
//
// A mutant that survives shows that a test is missing. If all are caught, that proves only that
// these rules are tested.
package mutants
