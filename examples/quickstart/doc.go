// Command quickstart is the quick start program of the README.
//
// The tests check that the README shows main.go unchanged, and follow the README's instructions in
// an empty directory.
package main
