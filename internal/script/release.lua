-- release: releases the lock on this node if the key is ours, and notifies the client that has
-- waited longest. It uses no command that a node at maxmemory refuses. The lock is released even
-- if the Redis user may not publish.
--
-- KEYS  1 lock  2 wait queue (sorted set of channels; see await.lua)
-- ARGV  1 owner token  2 how long the key must still remain, ms; usually 0
--       3 'silent' notifies no client, for votes that never added up to a lock; otherwise ''
--
-- Reply: one letter; then, depending on the letter:
--   +  released, or set to expire after the time in ARGV[2]
--   0  the lock is free
--   -  held by another client  PTTL and that client's owner token
--
-- A notification is a message on the client's channel, with four fields:
--   - the client's position: 1 for the first in the queue, 3 for the last (0 comes from await.lua,
--     and 2 from earlier versions);
--   - the last ten characters of the first client's channel;
--   - when the first client started waiting;
--   - the owner token of the released lock.
-- The last client is notified in case the first does not respond. The first client keeps its
-- position, because another client may take the lock before it.
--
-- One call can release many locks: it has all keys and arguments of the first lock, then the keys
-- and argument 1 of each further one.
local call, try = redis.call, redis.pcall
local head = ''
local minHold, silent = ARGV[2], ARGV[3] == 'silent'

local function notify(queue, owner)
  -- A channel without a subscriber belongs to a client that is gone, so try the next one. The loop
  -- is bounded, because the node serves no other client while it runs.
  for _ = 1, 1000 do
    local first = try('ZRANGE', queue, '0', '0', 'WITHSCORES')
    if not first[1] then return end
    local message = ' ' .. string.sub(first[1], -10) .. ' ' .. first[2] .. ' ' .. owner
    if try('PUBLISH', first[1], '1' .. message) ~= 0 then
      local last = try('ZRANGE', queue, '-1', '-1')[1]
      if last ~= first[1] then try('PUBLISH', last, '3' .. message) end
      return
    end
    try('ZREM', queue, first[1])
  end
end

local function release(lock, queue, owner)
  local holder = call('GET', lock)
  if not holder then
    return '0', ''
  end
  if holder ~= owner then
    return '-', ' ' .. call('PTTL', lock) .. ' ' .. holder
  end
  if minHold == '0' then
    call('DEL', lock)
  else
    local left = call('PTTL', lock)
    if left > tonumber(minHold) or left < 0 then
      call('PEXPIRE', lock, minHold)
    end
  end
  -- Usually there is no queue, and PTTL finds that out more cheaply than ZRANGE.
  if not silent and try('PTTL', queue) ~= -2 then notify(queue, owner) end
  return '+', ''
end
