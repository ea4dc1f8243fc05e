// Package quorum asks independent Redis nodes, and acts on what a majority says. It is the engine of
// package redlock, and public only for readers of the algorithm: applications use redlock.
//
// Package vote decides what the answers amount to, and internal/redisnode speaks to a server. The
// engine lies between them. It asks in batches and returns as soon as the outcome cannot change; later
// answers are still dealt with. It does not watch how long a lock is valid.
//
//	attempt, poll        one question to all nodes; package vote judges the answers
//	     |
//	sender (one a node)  batches, deadlines, circuit breaker, restart guard
//	     |
//	Node                 go-redis, or a fake in memory
//
// Files in reading order:
//
//   - the engine: engine.go, message.go; vote.go and node.go name what the layers below have
//   - taking a lock: attempt.go, ballot.go, split.go, fencing.go, register.go, outcome.go
//   - holding it: hold.go, extend.go, release.go, swap.go, poll.go, question.go
//   - waiting for it: subscription.go, subscriptions.go
//   - the way to a node: request.go, sender.go, outbox.go, batch.go, workers.go, preferred.go, watch.go,
//     pace.go, breaker.go, pending.go
//   - what a node's word is worth: guard.go, admission.go, replicas.go, facts.go, clockwatch.go,
//     attend.go, rest.go, refusal.go, waiterror.go, greet.go
//   - ticks: tick.go, note.go, reading.go, planned.go, late.go, again.go, fate.go,
//     tickfate.go, history.go
//   - for operators: inspect.go, survey.go, standing.go, admit.go, free.go
package quorum
