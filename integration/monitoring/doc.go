// Package monitoring tests the files of docs/monitoring against what services really report. It
// needs prometheus, promtool and redis-server, and no containers.
// "make integration SUITE=monitoring" runs it.
package monitoring
