// Package cpu reads how much processor time this process has used, for measurements.
package cpu
