// Package ticktime writes the scheduled time of a tick for people, and reads it back.
//
// An operator copies a time from the status page, a log or the command, and passes it to the
// command. [Parse] accepts every form in which they write a time, and [Query.Times] returns each
// moment that the text can mean. A time that names its zone has one meaning. Any other time has one
// in UTC, and one in each of the job's zones, which the nodes store in the form of [EncodeZones].
//
// The package reads no clock and sends nothing to the nodes.
package ticktime
