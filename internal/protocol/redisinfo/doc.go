// Package redisinfo parses what a Redis server says about itself, in its replies to INFO, CONFIG
// GET and CLUSTER NODES. It does no I/O.
package redisinfo
