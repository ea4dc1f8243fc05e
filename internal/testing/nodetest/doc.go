// Package nodetest checks that all kinds of redisnode.Node behave alike: the in-memory fake node,
// embedded miniredis and a real redis-server. Tests on the fake node therefore say something about
// real nodes too.
//
// The suite covers only what the library uses: the scripts, INFO replication and subscriptions.
// Each test case uses its own lock names, so the cases can share a node. Failures are tested
// elsewhere: in package fakenode for the fake node, and in package integration for real servers.
package nodetest
