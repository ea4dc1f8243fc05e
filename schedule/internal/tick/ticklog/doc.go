// Package ticklog logs repeated tick failures without flooding the log.
//
// During an outage, each of hundreds of jobs would log a line every few seconds. A [Log] instead
// writes the first failure of each kind at once, and then one summary per interval. When ticks
// run normally again, it writes "ticks resumed".
package ticklog
