-- node: decides whether this node may vote. This fragment is prepended to acquire.lua and
-- swap.lua, and runs once for all locks of a call. It sets
--   now       the node's clock, us
--   head      the part of the reply that follows the letter and is the same for all locks
--   floor     the token floor: the smallest fencing token that the node issues
--   ceiling   the largest proposed token that the node accepts
--   refusal   the letter of the reply if the node may not vote, otherwise nil
--   overlap   that field of ql:node, if it exists
--
-- KEYS and ARGV are those of acquire.lua.
local call = redis.call
local time = call('TIME')
local now = time[1] * 1000000 + time[2]
local head = ' ' .. time[1] .. ' ' .. time[2]
local floor, ceiling = now - ARGV[5], now + ARGV[4] -- exact, because they are below 2^53
local refusal, overlap

if ARGV[7] == '' then
  head = head .. ' 0 0 0'
  -- Clients with the guard may have deleted counters; see forget.lua.
  floor = math.max(floor, tonumber(redis.pcall('HGET', KEYS[3], 'floor')) or 0)
else
  local node = call('HMGET', KEYS[3], 'id', 'since', 'from', 'max', 'floor', 'overlap')
  overlap = node[6]
  local expected = node[1] == ARGV[7] or call('HGET', KEYS[3], 'run') == ARGV[7] -- see admit.lua
  if not expected or not (node[2] and node[3] and node[4] and node[5]) then
    head = head .. ' 0 0 0'
    refusal = '!'
  else
    if node[4] ~= ARGV[8] then
      node[3], node[4], node[5] = raiseMaxTTL(KEYS[3], node[2], node[3], node[4], node[5], ARGV[8])
    end
    head = head .. ' ' .. node[2] .. ' ' .. node[3] .. ' ' .. node[4]
    -- If another node knows a larger MaxTTL, this node's quarantine is longer too. The field from
    -- is 0 if an operator admitted the node, which ends the quarantine.
    local extra = ARGV[9] == node[4] and 0 or math.max(ARGV[9] - node[4], 0)
    if node[3] ~= '0' and now < math.max(node[3], node[2] + node[4] * 1000) + extra * 1000 then
      refusal = '~'
    end
    local storedFloor = node[5] + 0
    if storedFloor > floor then floor = storedFloor end
  end
end

-- Tokens stay strings, because formatting a number of 16 digits is slow.
local function exceeds(a, b)
  return #a > #b or #a == #b and a > b
end
