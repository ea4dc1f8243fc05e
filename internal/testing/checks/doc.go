// Package checks holds tests about the repository itself: which package may import which, and that
// tests stay on this machine.
package checks
