-- await: an acquire for a client that keeps waiting if it is refused. The node then adds the client
-- to its wait queue, so that a release can notify the client that has waited longest. The node also
-- refuses a free lock while an earlier client waits for it. The queue grants nothing, and a plain
-- acquire ignores it.
--
-- A late copy acts like that of an acquire. It can also queue a client that no longer waits, which
-- the next release removes.
--
-- maxttl.lua, node.lua and acquire.lua are prepended to this script. It takes the keys and
-- arguments of acquire.lua, and
-- KEYS  4 wait queue (sorted set): the waiting clients' channels, scored by the start of the wait
-- ARGV  10 the client's channel  11 when it started waiting, us  12 TTL of the queue, ms
--       13 '', unless this client tries because the first client in the queue did not respond to
--          its notification. Then it is the last ten characters of that client's channel, or '*'
--          for whichever client is first.
--
-- Reply: as for acquire. After '-', the number of clients ahead in the queue (at most 100) precedes
-- the PTTL. Clients use it to avoid all trying at once when the holder's keys expire. If the lock is
-- free, the owner token is script.EarlierWaiter, and the PTTL is that waiter's head start.
local queue, channel = KEYS[4], ARGV[10]

-- Returns for how many ms this client must leave the free lock to an earlier one, or nil.
local function headStart()
  if refusal or ARGV[13] == '*' or call('PTTL', KEYS[1]) ~= -2 then return end
  for _ = 1, 1000 do
    local first = redis.pcall('ZRANGE', queue, '0', '0', 'WITHSCORES')
    if not first[1] or first[1] == channel or string.sub(first[1], -10) == ARGV[13] then return end
    local since = tonumber(first[2])
    if since >= tonumber(ARGV[11]) then return end
    -- Wake that client, because no release has done so if the key expired or was deleted.
    local listeners = redis.pcall('PUBLISH', first[1], '0   ')
    if type(listeners) ~= 'number' then return end
    if listeners > 0 then -- the formula is that of headStart in package quorum
      return math.floor(math.min(math.max((now - since) / 8000, 40), 250))
    end
    redis.pcall('ZREM', queue, first[1])
  end
end

local letter, rest
local pause = headStart()
if pause then
  letter, rest = '-', ' ' .. pause .. ' ql1:an earlier waiter/'
else
  letter, rest = acquire(KEYS[1], KEYS[2], ARGV[1], ARGV[2])
end
if letter == '-' then
  if type(redis.pcall('ZADD', queue, ARGV[11], channel)) == 'number' then
    redis.pcall('PEXPIRE', queue, ARGV[12])
  end
  local waiters = redis.pcall('ZRANGE', queue, '0', '99')
  local ahead = #waiters
  for i, other in ipairs(waiters) do
    if other == channel then ahead = i - 1 end
  end
  rest = ' ' .. ahead .. rest
elseif letter == '+' then
  -- Remove the client that did not respond, or every release would notify it again. If it is only
  -- slow, the message makes it try again, which restores its position.
  local absent = ARGV[13]
  if absent == '*' then
    absent = redis.pcall('ZRANGE', queue, 0, 0)[1] or ''
  elseif absent ~= '' then
    absent = string.sub(channel, 1, -11) .. absent
  end
  redis.pcall('ZREM', queue, channel) -- first, because '*' may have found this client
  if absent ~= '' and redis.pcall('ZREM', queue, absent) == 1 then
    redis.pcall('PUBLISH', absent, '0   ')
  end
end
return letter .. head .. rest
