// Package guides compiles and tests the Go code that the manual shows.
//
// Each test file holds the code of the page with the same name, followed by tests of that code.
// Package doctest checks that the pages quote the code unchanged.
package guides
