-- open: reports whether a tick was taken by a replica that notes ends, and has no end on record.
-- This text comes before drop.lua and ticks.lua.
local function isOpen(hash, t)
  local had = redis.call('HMGET', hash, 't' .. t, 'e' .. t)
  if had[2] then return string.find(had[2], '^%d+ %d+ try ') end
  return string.find(had[1], '^%d+ once ') or string.find(had[1], '^%d+ try ')
end
