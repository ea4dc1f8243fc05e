// Package clustertest tests that each feature works on a Redis Cluster of real processes. It has
// only tests. Failovers and other faults take minutes, and are in integration/rediscluster.
package clustertest
