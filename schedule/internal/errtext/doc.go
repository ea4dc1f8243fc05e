// Package errtext answers one question: how much of an error from a job or a database is shown?
//
// Such an error can have any length, and can quote a URL with a key.
package errtext
