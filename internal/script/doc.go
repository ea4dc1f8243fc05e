// Package script answers one question: what runs inside Redis? It holds the Lua scripts and parses
// their replies.
//
// Each script has its own file, whose header comment specifies its keys, arguments and replies.
// Some files are fragments that are prepended to other scripts. Start with acquire.lua for locks,
// and with claim.lua and commit.lua for ticks.
//
// Scripts are sent with EVALSHA, and with EVAL if a node answers NOSCRIPT. They have no `#!lua`
// line, because a server at maxmemory refuses such scripts even if they only delete a key.
//
// A reply is one short string, and all nodes share the same arguments. With go-redis this costs
// about two allocations per command. Array replies and per-node arguments would cost fifteen.
//
// The package imports no other package of this module.
package script
