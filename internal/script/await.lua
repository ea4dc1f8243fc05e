-- await: an acquire for a client that goes on waiting if it is refused. The node then gives the
-- client a place in its queue, so that a release can call the client that has waited longest. The
-- queue is only a hint: it grants nothing, and clients that are not in it may ask at any time.
--
-- The text of larger.lua, node.lua and acquire.lua comes before this one. The keys and arguments
-- are those of acquire.lua, and
-- KEYS  4 queue (sorted set): the channels of the waiting clients, by since when each waits
-- ARGV  10 the client's channel  11 since when it waits, us  12 the queue's life, ms
--       13 if this client asks because the one that was called first did not come: the last ten
--          characters of that one's channel, or '*' for the first in the queue; else ''
--
-- Reply: that of acquire; with '-' how many clients wait before this one, 100 at the most, comes
-- before the PTTL. So they need not all ask at once when the holder's keys expire.
local queue, channel = KEYS[4], ARGV[10]
local letter, rest = acquire(KEYS[1], KEYS[2], ARGV[1], ARGV[2])
if letter == '-' then
  if type(redis.pcall('ZADD', queue, ARGV[11], channel)) == 'number' then
    redis.pcall('PEXPIRE', queue, ARGV[12])
  end
  local waits = redis.pcall('ZRANGE', queue, '0', '99')
  local before = #waits
  for i, other in ipairs(waits) do
    if other == channel then before = i - 1 end
  end
  rest = ' ' .. before .. rest
elseif letter == '+' then
  -- Remove the client that did not come, or every release would call it again. If it is only late,
  -- the message makes it ask, and so it gets its place back.
  local gone = ARGV[13]
  if gone == '*' then
    gone = redis.pcall('ZRANGE', queue, 0, 0)[1] or ''
  elseif gone ~= '' then
    gone = string.sub(channel, 1, -11) .. gone
  end
  redis.pcall('ZREM', queue, channel) -- first, because '*' may have found this client
  if gone ~= '' and redis.pcall('ZREM', queue, gone) == 1 then
    redis.pcall('PUBLISH', gone, '0   ')
  end
end
return letter .. head .. rest
