// Package sentinel tests locks on a Sentinel group of real processes. It has only tests, which
// mostly wait for failovers and quarantines to end. Run them with "make integration". They need
// redis-server.
package sentinel
