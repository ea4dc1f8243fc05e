// Package bulk reruns the ticks of many jobs, a few at a time. The status page and the command
// share it.
package bulk
