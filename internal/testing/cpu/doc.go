// Package cpu reads the CPU time of this process, for benchmarks.
package cpu
