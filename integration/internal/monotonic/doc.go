// Package monotonic reads a clock that all processes on a machine share, so that events in
// different processes can be ordered.
package monotonic
