-- lasttick: returns the holder of a lease, and what confirm.lua has stored. It writes nothing.
--
-- KEYS  1 lease  2 hash with the last tick  3 ql:node
--
-- Reply: +; the node's time as seconds and microseconds; since when the node has lost no tick, us;
-- the fields mark and asked, ms; the length of the field by; that field, directly followed by the
-- lease's owner token. An unknown number is 0.
local time = redis.call('TIME')
local last = redis.call('HMGET', KEYS[2], 'mark', 'asked', 'by')
local node = redis.call('HMGET', KEYS[3], 'since', 'evicts', 'overlap')
local since = node[1] or '0'
if node[3] and tonumber(node[3]) > tonumber(since) then -- see admit.lua
  since = node[3]
end
if node[2] and not last[1] then -- the node may have evicted the hash
  since = '0'
end
local holder = redis.call('GET', KEYS[1]) or spares and spares.read(KEYS[1])
local by = last[3] or ''
return '+ ' .. time[1] .. ' ' .. time[2] .. ' ' .. since .. ' ' .. (last[1] or '0') .. ' '
  .. (last[2] or '0') .. ' ' .. #by .. ' ' .. by .. (holder or '')
