// Package checks holds tests about the repository itself: which package may import which, that the
// scripts in .ci report failures, and that tests stay on this machine.
package checks
