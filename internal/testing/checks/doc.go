// Package checks holds tests about the repository itself: which package may import which, how large
// a package may be, and that tests stay on this machine.
package checks
