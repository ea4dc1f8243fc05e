// Package checks holds tests about the repository itself: which package may import which, that pure
// packages neither wait nor read a clock, that the scripts in .ci report failures, that tests stay
// on this machine, and that no condition mixes && and || without parentheses.
package checks
