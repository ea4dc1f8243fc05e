// Package backend answers one question: what does the scheduler need from a redlock.Client?
//
// That includes the time. gocron follows one machine's clock, and a [NodeClock] makes it follow the
// clocks of the Redis nodes.
package backend
