// Package mutants checks that the tests notice a missing rule. A mutant removes one rule from the
// code and names the test that must then fail.
//
// A mutant replaces a text in one Go or Lua file. It is built with go's -overlay flag, so the tree
// does not change. A mutant that does not compile, or whose text is not found exactly once, proves
// nothing and is reported as broken.
//
// A mutant that survives shows that a test is missing. If all are caught, that proves only that
// these rules are tested.
package mutants
