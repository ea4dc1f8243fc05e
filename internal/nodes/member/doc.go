// Package member answers one question about each Redis node of a quorum: can the node be reached?
//
// A [Group] has one member for each node. Package quorum submits a [Request] to a member and gets
// an [Answer] by the request's deadline. The member knows nothing about rounds or majorities of
// votes. It sends every batch through the node's [guard.Guard], which decides whether the replies
// count as votes. A member consists of these components, which share its mutex:
//
//	sender           batches requests, keeps their order per key, enforces deadlines
//	readQueue        sends large reads in batches of their own
//	breaker          the circuit breaker: fails requests at once while the node is down
//	pendingReleases  retries releases that the node has not confirmed
//	healthCheck      repeats the handshake, so that an idle client notices a restart
//
// A member also remembers whether the node has ever accepted the client; see [Group.DeniedAccess].
//
// A lone caller of the only node sends its own request; see [Group.Send].
//
// The Group holds what concerns all nodes: the workers that send, the majority that is preferred
// under load, and the subscription to the control channel.
//
// The package may import guard, command, vote and the module's internal packages.
package member
