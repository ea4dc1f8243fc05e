-- hold: keeps a job's ticks from being pruned while they are rerun (drop.lua). The field hold has
-- the first and the last of their scheduled times, and its expiry, all in ms. A hold that is still
-- in force is widened, because several operators may be at work.
--
-- A late copy only keeps more history.
--
-- Only a tick's record lets two operators agree on one rerun. Safety does not depend on the hold: a
-- tick whose record is gone is not rerun.
--
-- KEYS  1 hash with the fencing counter and the ticks
-- ARGV  1 the first scheduled time, ms  2 the last  3 how long the hold lasts, ms
--
-- Reply: "+"
--
-- pruned.lua is prepended to this script. One call can write for many jobs, each with its own key
-- and arguments.
local call, head = redis.call, ''

local function hold(hash, first, last, ttl)
  if call('PTTL', hash) > 0 then -- a new hash would never expire
    local now = call('TIME')[1] * 1000
    local from, to = heldTicks(call('HGET', hash, 'hold'), now)
    first, last = tonumber(first), tonumber(last)
    call('HSET', hash, 'hold', string.format('%.0f %.0f %.0f', math.min(first, from or first),
      math.max(last, to or last), now + ttl))
  end
  return '+', ''
end
