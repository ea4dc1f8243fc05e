// Package servertest answers one question: does redlock work with real servers and connections?
// It has only tests, most of which start redis-server.
package servertest
