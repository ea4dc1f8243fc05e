// Package fault says why a node does not vote. It does no I/O.
package fault
