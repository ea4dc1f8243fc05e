-- release: releases the lock on this node if the key is ours, and notifies the client that has
-- waited longest. It uses no command that a node at maxmemory refuses. The lock is released even
-- if the Redis user may not publish.
--
-- A late copy is harmless, because it names an owner token whose lock has ended. The exception is
-- the release with which Resume shortens its keys. That one leaves the lock's full TTL.
--
-- KEYS  1 lock  2 wait queue (sorted set of channels; see await.lua)
-- ARGV  1 owner token  2 how long the key must still remain, ms; usually 0
--       3 'silent' notifies no client, for votes that never added up to a lock; otherwise ''
--
-- Reply: one letter; then, depending on the letter:
--   +  released, or set to expire after the time in ARGV[2]; then w if a waiter was notified
--   0  the lock is free
--   -  held by another client  PTTL and that client's owner token
--
-- notify.lua is prepended to this script.
-- One call can release many locks: it has all keys and arguments of the first lock, then the keys
-- and argument 1 of each further one.
local call = redis.call
local head = ''
local minHold, silent = ARGV[2], ARGV[3] == 'silent'

local function release(lock, queue, owner)
  local holder = call('GET', lock) or spares and spares.restore(lock)
  if not holder then
    return '0', ''
  end
  if holder ~= owner then
    return '-', ' ' .. call('PTTL', lock) .. ' ' .. holder
  end
  if minHold == '0' then
    call('DEL', lock)
    if spares then spares.delete(lock) end
  else
    local left = call('PTTL', lock)
    if left > tonumber(minHold) or left < 0 then
      call('PEXPIRE', lock, minHold)
      if spares then spares.write(lock, owner, minHold) end
    end
  end
  -- Usually there is no queue, and PTTL finds that out more cheaply than ZRANGE.
  if not silent and try('PTTL', queue) ~= -2 and notify(queue, owner) then return '+', ' w' end
  return '+', ''
end
