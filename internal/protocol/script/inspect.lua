-- inspect: returns this node's state of a lock. It writes nothing.
--
-- KEYS  1 lock  2 hash with the fencing counter
--
-- Reply: one letter; the node's time as seconds and microseconds; the fencing counter (0 if there
-- is none); then, depending on the letter:
--   0  the lock is free
--   -  the lock is held  PTTL and the owner token
local time = redis.call('TIME')
local counter = redis.call('HGET', KEYS[2], 'token') or '0'
local head = ' ' .. time[1] .. ' ' .. time[2] .. ' ' .. counter
local holder = redis.call('GET', KEYS[1])
local left = holder and redis.call('PTTL', KEYS[1])
if spares and not holder then holder, left = spares.read(KEYS[1]) end
if not holder then
  return '0' .. head
end
return '-' .. head .. ' ' .. left .. ' ' .. holder
