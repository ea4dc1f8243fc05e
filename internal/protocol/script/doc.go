// Package script answers one question: what runs inside Redis for locks? It holds the Lua scripts
// and parses their replies. Package jobscript builds the scripts of jobs with the same means.
//
// Each script has its own file, whose header comment specifies its keys, arguments and replies, and
// the fields that it writes. Some files are fragments that are prepended to other scripts. Start
// with acquire.lua.
//
// Package keyspace lists the keys. These scripts write to the hash of a lock:
//
//	token                   acquire.lua  the fencing counter; forget.lua deletes it
//	mark, by, asked, prior  confirm.lua  the last tick of a leader
//
// A script that uses a lock's key has a second text, for servers that may evict keys. It starts
// with spare.lua, which describes the spares in ql:node.
//
// Scripts are sent with EVALSHA, and with EVAL if a node answers NOSCRIPT. They have no `#!lua`
// line, because a server at maxmemory refuses such scripts even if they only delete a key.
//
// Comments are part of a script's text and of its SHA. Nothing stored depends on the SHA, and each
// release loads its own scripts. So an edit costs only one EVAL of the new text on each server.
//
// Every script must be idempotent, because an application's own client may repeat a command. A copy
// can also arrive much later, so the header of each script that writes says what it can do then.
//
// Scripts keep fencing tokens as strings where they can, because Lua converts numbers to text
// slowly, and rounds those with 16 digits.
//
// A reply is one short string, and all nodes share the same arguments. With go-redis this costs
// about two allocations per command. Array replies and per-node arguments would cost fifteen.
//
// The package imports no other package of this module.
package script
