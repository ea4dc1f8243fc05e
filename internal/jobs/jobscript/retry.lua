-- retry: stores the last failed call of a run in the field r<time>, unless the tick has a result or
-- belongs to a later claim. result.lua deletes the field.
--
-- A late copy can show an earlier call until the next write. It starts no run.
--
-- It is not stored as a run result, which readers would take for the end of the run.
--
-- KEYS  1 hash with the fencing counter and the ticks
-- ARGV  1 the tick's scheduled time, ms
--       2 the failed call: the claim's fencing token, the number of failed calls, the time of the
--         next call in ms, a newline, and the error text
--
-- Reply: "+"
--
-- open.lua is prepended to this script. One call can write for many jobs, each with its own key and
-- arguments.
local call, head = redis.call, ''

local function retry(hash, tick, failed)
  local stored = call('HMGET', hash, 't' .. tick, 'e' .. tick)
  if stored[1] and not supersedes(stored[1], failed) and not supersedes(stored[2], failed)
    and (not stored[2] or isOpen(hash, tick)) then
    call('HSET', hash, 'r' .. tick, failed)
  end
  return '+', ''
end
