-- forget: deletes the fencing counters of free locks, and raises the node's token floor above them.
-- The next token of such a name is at least the floor, so it is larger than the deleted counter.
-- The counter of a held lock stays, for Inspect. So does that of a reserved name, whose hash can
-- have records too.
--
-- A client without the restart guard does not write ql:node, so it never sends this script.
--
-- A late copy is harmless: the script is safe at any time, for any names and any argument.
--
-- It never raises the floor above the node's clock. An operator's admission sets the floor to that
-- clock plus a quarantine. That lowers the floor below a deleted counter only if the clock was set
-- back.
--
-- A node without ql:node keeps its counters.
--
-- KEYS  1 ql:node; then the locks; then their hashes, in the same order
-- ARGV  1 the new floor
--
-- Reply: + or, if the node keeps all its counters, 0
local call = redis.call
local node = call('HMGET', KEYS[1], 'id', 'floor')
if not node[2] then return '0' end
local time = call('TIME')
local now = time[1] * 1000000 + time[2]
local below = math.min(math.max(ARGV[1], node[2]), now)

local names, idle = (#KEYS - 1) / 2, {}
local allFree = call('EXISTS', unpack(KEYS, 2, 1 + names)) == 0
for i = 2, 1 + names do
  local hash = KEYS[i + names]
  local counter = tonumber(call('HGET', hash, 'token') or '')
  if counter and counter < below and not string.find(hash, 'ql:h:ql:', 1, true)
    and (allFree or call('EXISTS', KEYS[i]) == 0) then
    idle[#idle + 1] = hash
  end
end

-- A node at maxmemory refuses HSET only as a script's first write, so delete a field that never
-- exists. The counters go last, because a script that fails keeps its writes.
call('HDEL', KEYS[1], '')
call('HSET', KEYS[1], 'floor', math.max(below, node[2]))
if idle[1] then call('DEL', unpack(idle)) end
return '+'
