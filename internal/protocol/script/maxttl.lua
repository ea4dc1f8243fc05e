-- raiseMaxTTL: updates ql:node for a client whose MaxTTL exceeds that of all earlier clients.
--
-- Each client sends its MaxTTL before it can hold a lock on this node, and the largest one counts.
-- The quarantine then grows by the difference, and keeps the extra time that admit.lua added for
-- lagging Redis replicas. The floor of fencing tokens rises too, because tokens from the previous
-- dataset may have been that much further ahead.
--
-- A client writes only its own MaxTTL, and not the largest that it has seen, or an operator could
-- never lower a wrong one. Voting earlier for clients with a smaller value would need another field
-- and another rule, and would help only once.
--
-- This fragment is prepended to node.lua and admit.lua. The function takes the key and
-- fields of ql:node, and the client's MaxTTL in ms. It writes any changes, and returns the current
-- values of from, max and floor.
local function raiseMaxTTL(hash, since, from, max, floor, clientMax)
  if tonumber(max) >= tonumber(clientMax) then
    return from, max, floor
  end
  local votesAt = since + clientMax * 1000
  if from ~= '0' then -- 0 means that an operator ended the quarantine
    votesAt = from + (clientMax - max) * 1000
    from = string.format('%.0f', votesAt)
  end
  if votesAt > tonumber(floor) then
    floor = string.format('%.0f', votesAt)
  end
  redis.call('HSET', hash, 'from', from, 'max', clientMax, 'floor', floor)
  return from, clientMax, floor
end

