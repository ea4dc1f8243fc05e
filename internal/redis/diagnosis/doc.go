// Package diagnosis finds the cause of a node's error. Our own errors carry one. For those of the
// network, of TLS and of go-redis it follows from their type, or from the reply of Redis.
package diagnosis
