// Package guardtest answers one question: does a client count only the votes that are safe? Its
// tests restart, replace and fail over nodes in memory, and step their clocks. It has only tests.
package guardtest
