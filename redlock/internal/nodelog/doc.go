// Package nodelog answers one question: what does a client log about its nodes?
//
// A [Log] reports each change once: a first contact, a restart, a failure, a refusal, the end of a
// quarantine, and the loss and return of the quorum. It sends no requests.
package nodelog
