// Package goredis carries batches to real servers, through go-redis. [RedisNode] is one server.
//
// A batch is sent as one pipeline, and similar commands for different locks are combined into one
// script call. A node made by [Dial] has its own connection pool, which connects in the background,
// and it limits the size of replies. A separate connection carries the subscription that reports
// lock releases and server restarts.
//
// A whole Redis Cluster is one node. [ClusterNode] finds the primary that has the client's keys,
// and passes everything to a RedisNode for that server.
//
// So is a Sentinel group. For its address, Dial makes a go-redis failover client instead of a pool.
//
// Besides scripts, a client sends PING, INFO, HGET, SUBSCRIBE, UNSUBSCRIBE, and CONFIG GET for
// min-replicas-* and *append*. To a cluster it also sends CLUSTER SLOTS and CLUSTER NODES.
package goredis
