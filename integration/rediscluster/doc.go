// Package rediscluster tests locks and ticks on Redis Clusters of real processes, while slots move
// and members fail. It has only tests, which mostly wait for quarantines to end. Run them with
// "make integration SUITE=cluster". They need redis-server 7.0 or later, but no containers.
//
// A test named TestControl... repeats a scene with one rule turned off, and requires the harm that
// the rule prevents. A test named TestLimit... shows a documented exception to the guarantees.
package rediscluster
