-- node: decides whether this node may vote. This fragment is prepended to acquire.lua, and runs
-- once for all locks of a call. It sets
--   now       the node's clock, us
--   head      the part of the reply that follows the letter and is the same for all locks
--   minToken  the token floor: the smallest fencing token that the node issues
--   maxToken  the largest proposed token that the node accepts
--   refusal   the letter of the reply if the node may not vote, otherwise nil
--
-- KEYS and ARGV are those of acquire.lua.
local call = redis.call
local time = call('TIME')
local now = time[1] * 1000000 + time[2]
local head = ' ' .. time[1] .. ' ' .. time[2]
local floor = now - ARGV[5]
local refusal

if ARGV[7] == '' then
  head = head .. ' 0 0 0'
else
  local node = call('HMGET', KEYS[3], 'id', 'since', 'from', 'max', 'floor')
  if node[1] ~= ARGV[7] or not (node[2] and node[3] and node[4] and node[5]) then
    head = head .. ' 0 0 0'
    refusal = '!'
  else
    node[3], node[4], node[5] = raiseMaxTTL(KEYS[3], node[2], node[3], node[4], node[5], ARGV[8])
    head = head .. ' ' .. node[2] .. ' ' .. node[3] .. ' ' .. node[4]
    -- If another node knows a larger MaxTTL, this node's quarantine is longer too. The field from
    -- is 0 if an operator admitted the node, which ends the quarantine.
    local extra = math.max(ARGV[9] - node[4], 0)
    if node[3] ~= '0' and now < math.max(node[3], node[2] + node[4] * 1000) + extra * 1000 then
      refusal = '~'
    end
    if tonumber(node[5]) > floor then floor = tonumber(node[5]) end
  end
end

-- Tokens are kept and compared as strings, because converting 16 digits to a number and back is
-- slow.
local minToken = string.format('%.0f', math.max(floor, 0))
local maxToken = string.format('%.0f', now + ARGV[4])

local function exceeds(a, b)
  return #a > #b or #a == #b and a > b
end
