-- extend: extends the lock on this node, if the key is still ours.
--
-- A late copy is harmless: it needs our key, and never shortens it.
--
-- Unlike acquire.lua, it need not check the node's dataset. The client asks only nodes that have
-- granted the lock. Through INFO, it detects those whose key proves nothing: a promoted Redis
-- replica, and a restarted server on which the key was due to expire. No command here is refused by
-- a node at maxmemory.
--
-- KEYS  1 lock  2 hash with the fencing counter
-- ARGV  1 owner token  2 TTL, ms  3 TTL of the hash, ms; 0 leaves it unchanged
--
-- Reply: one letter; the node's time as seconds and microseconds; then, depending on the letter:
--   +  extended, or unchanged if the key already lives longer
--   0  the lock is free
--   -  held by another client  PTTL and that client's owner token
--
-- One call can extend many locks: it has all keys and arguments of the first lock, then the keys
-- and argument 1 of each further one.
local time = redis.call('TIME')
local head = ' ' .. time[1] .. ' ' .. time[2]
local ttl, hashTTL = ARGV[2], ARGV[3]
if spares then spares.time = time end

local function extend(lock, hash, owner)
  local holder = redis.call('GET', lock) or spares and spares.restore(lock)
  if not holder then
    return '0', ''
  end
  local left = redis.call('PTTL', lock)
  if holder ~= owner then
    return '-', ' ' .. left .. ' ' .. holder
  end
  if left < tonumber(ttl) then
    redis.call('PEXPIRE', lock, ttl)
    if spares then spares.write(lock, owner, ttl) end
  end
  if hashTTL ~= '0' and redis.call('PTTL', hash) < tonumber(hashTTL) then
    redis.call('PEXPIRE', hash, hashTTL)
  end
  return '+', ''
end
