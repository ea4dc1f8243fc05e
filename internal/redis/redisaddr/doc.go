// Package redisaddr reads the addresses that users write: host:port, URLs, and those of Sentinel
// groups. It says what is wrong with one, and never shows a password. It does not connect.
package redisaddr
