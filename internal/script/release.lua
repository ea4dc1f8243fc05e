-- release: frees the lock on this node, if the key is ours, and calls the client that has waited
-- longest. It uses no command that a node at maxmemory refuses. If the Redis user has no right to
-- publish, the lock is freed all the same.
--
-- KEYS  1 lock  2 queue (sorted set of channels; see await.lua)
-- ARGV  1 owner token  2 how long the key has to stay at least, ms; usually 0
--       3 'silent' to call nobody: a contender gives back votes that never made a lock; else ''
--
-- Reply: one letter, and what it adds
--   +  freed, or set to expire when it may
--   0  nobody has the lock
--   -  another has it                          PTTL, and the other's owner token
--
-- A client is called by a message on its channel, with four fields: its place (1 the first in the
-- queue, 3 the last), the last ten characters of the first client's channel, since when the first
-- client waits, and the owner token of the lock that was freed. The last one is told in case the
-- first does not come. The first keeps its place, because another client may be faster. (Place 0
-- comes from await.lua, and place 2 from earlier versions.)
--
-- One call can free many locks: it has all keys and arguments of the first lock, then for each
-- further lock its keys and its argument 1. The rest is the same for all.
local call, try = redis.call, redis.pcall
local head = ''
local stay, silent = ARGV[2], ARGV[3] == 'silent'

local function tell(queue, owner)
  -- If nobody is subscribed to the channel, that client is gone, and the next one is the first. The
  -- loop has a bound, because the node serves nobody else meanwhile.
  for _ = 1, 1000 do
    local first = try('ZRANGE', queue, '0', '0', 'WITHSCORES')
    if not first[1] then return end
    local news = ' ' .. string.sub(first[1], -10) .. ' ' .. first[2] .. ' ' .. owner
    if try('PUBLISH', first[1], '1' .. news) ~= 0 then
      local last = try('ZRANGE', queue, '-1', '-1')[1]
      if last ~= first[1] then try('PUBLISH', last, '3' .. news) end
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
  if stay == '0' then
    call('DEL', lock)
  else
    local left = call('PTTL', lock)
    if left > tonumber(stay) or left < 0 then
      call('PEXPIRE', lock, stay)
    end
  end
  -- Mostly there is no queue, and PTTL says so with less work than ZRANGE.
  if not silent and try('PTTL', queue) ~= -2 then tell(queue, owner) end
  return '+', ''
end
