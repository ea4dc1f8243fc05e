-- notify: wakes the client that has waited longest for a lock. This fragment is prepended to
-- release.lua and leave.lua.
--
-- A notification is a message on the client's channel, with four fields:
--   - the client's position: 1 for the first in the queue, 3 for the last (0 comes from await.lua);
--   - the last ten characters of the first client's channel;
--   - when the first client started waiting;
--   - the owner token of the released lock, or another text that all nodes send for this event.
-- The last client is notified in case the first does not respond. The first client keeps its
-- position, because another client may take the lock before it.
local try = redis.pcall

-- Returns true if a client is waiting. A channel without a subscriber belongs to a client that is
-- gone, so it is removed. The loops are bounded, because the node serves no other client meanwhile.
local function notify(queue, event)
  for _ = 1, 1000 do
    local first = try('ZRANGE', queue, '0', '0', 'WITHSCORES')
    if not first[1] then return false end
    local message = ' ' .. string.sub(first[1], -10) .. ' ' .. first[2] .. ' ' .. event
    if try('PUBLISH', first[1], '1' .. message) ~= 0 then
      for _ = 1, 1000 do
        local last = try('ZRANGE', queue, '-1', '-1')[1]
        if last == first[1] or try('PUBLISH', last, '3' .. message) ~= 0 then break end
        try('ZREM', queue, last)
      end
      return true
    end
    try('ZREM', queue, first[1])
  end
end
