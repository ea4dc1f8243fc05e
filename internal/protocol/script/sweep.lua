-- sweep: deletes the spares (spare.lua) that have expired. A release deletes its lock's spare, but
-- a crash or a minimum hold leaves one, and the server can neither expire nor evict it.
--
-- A pass over ql:node takes one call for each page of fields, so that the node serves other clients
-- in between. All clients share the pass, and the next one starts half a minute after it has ended.
-- The field sweep has the time of the last call, ms, and the cursor, which is 0 between passes.
--
-- A late copy is harmless: the script is safe at any time. It works at maxmemory.
--
-- KEYS  1 ql:node
--
-- Reply: + if the pass goes on, otherwise 0
local call, node = redis.call, KEYS[1]
local pause, pageSize = 30000, 1000
local time = call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)
local last, cursor = string.match(call('HGET', node, 'sweep') or '0 0', '^(%d+) (%d+)$')
if cursor == '0' and math.abs(now - last) < pause then return '0' end

local function deleteIfExpired(field, spare)
  if tonumber(string.match(spare, '^%d+')) < now then call('HDEL', node, field) end
end

local page = redis.pcall('HSCAN', node, cursor, 'MATCH', 'spare:*', 'COUNT', pageSize)
if page[1] then
  cursor = page[1]
  for i = 1, #page[2], 2 do deleteIfExpired(page[2][i], page[2][i + 1]) end
else -- the Redis user may not use HSCAN, so the pass is one call
  cursor = '0'
  for _, field in ipairs(call('HKEYS', node)) do
    if string.find(field, '^spare:') then deleteIfExpired(field, call('HGET', node, field)) end
  end
end

-- A node at maxmemory refuses HSET only as a script's first write, so delete a field that never
-- exists.
call('HDEL', node, '')
-- The time is padded, because Redis keeps a hash of up to 512 fields as a list unless a value is
-- longer than 64 bytes. With 64 busy names, searching that list adds a third to their cost.
call('HSET', node, 'sweep', string.format('%064.0f ', now) .. cursor)
return cursor == '0' and '0' or '+'
