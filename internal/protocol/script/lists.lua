-- lists: records the client's list of nodes, and returns the lists of all clients. It grants
-- nothing. Clients can have different addresses for one node, so the node stores a random name.
--
-- A late copy can show an old list until that expires.
--
-- KEYS  1 ql:lists (hash). Times are in ms, by this node's clock.
--         The field node is "<when it was named> <name>".
--         Every other field is a list, with the value "<when it was written> <date> <details>".
--         The date is when the client began to read the names in the list.
--         The last line of the details is the list's standing, unless its last writer never waits,
--         like a release up to v0.17.0. The times in a standing are in us:
--           "grants <since when>": its clients grant locks
--           "waits <until when> <text>": they wait for the earlier list that the text describes
--           "new": they have not reached a majority yet
-- ARGV  1 a name for the node, in case it has none; '' to write nothing
--       2 the client's list, with "+<name>" for each node that answers; '' if it has none yet
--       3, 4 the date and the details of that list
--       5 how long a list stays after its last write, ms
--       6 the first word of the list's standing, or ''. A list that grants keeps its earliest
--         time, and "new" keeps whatever is stored.
--       7, 8 the time of the standing, counted from now, and its text
--
-- fields.lua is prepended to this script.
--
-- Reply: "+", the node's time as seconds and microseconds, and strings as in ticks.lua: the node's
-- name ('' if it has none) and the age of the name. Then, newest first, each list, the ages of its
-- write and of its date, and its details.
local call, hash, own, lifetime = redis.call, KEYS[1], ARGV[2], tonumber(ARGV[5])
local maxLists, maxSize = 32, 12000 -- together below MaxReadReply
local writes = ARGV[1] ~= ''
local time = call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)

local function digits(n) return string.format('%.0f', n) end

-- A time in the future means that the node's clock was set back. It cannot be compared with others.
local function isRecent(at) return at <= now and now - at <= lifetime end

local fields, values = {}, {}
for field, value in fieldsOf(hash) do
  fields[#fields + 1] = field
  values[field] = value
end

-- hasLapsed reports whether the hash would have expired, if it had a TTL. The node then gets a new
-- name, or all servers that are ever restored from its backup would share the old one.
local function hasLapsed()
  for _, value in pairs(values) do
    if isRecent(tonumber(string.match(value, '^%d+') or 0)) then return false end
  end
  return call('PTTL', hash) == -1
end

local named, name = string.match(values.node or '', '^(%d+) (%w+)$')
if not name or #name > 32 or tonumber(named) > now or hasLapsed() then named, name = now, '' end

local date = tonumber(ARGV[3])
-- If the list lacks the node's name, its date may come from the clock of another server.
local records = writes and name ~= '' and string.find(own, '+' .. name, 1, true) and isRecent(date)
local lists, unwanted, ownDetails = {}, {}, nil
for _, field in ipairs(fields) do
  if field ~= 'node' then
    local value = values[field]
    local written, dated, details = string.match(value, '^(%d+) (%d+) (.*)$')
    written, dated = tonumber(written or ''), tonumber(dated or '')
    if not (details and isRecent(written) and dated <= written and #field + #value <= maxSize) then
      unwanted[#unwanted + 1] = field
    elseif records and field == own then
      date = math.max(date, dated) -- clients that agree share the field
      ownDetails = details
    else
      lists[#lists + 1] = {field, written, dated, details}
    end
  end
end

local function grantsSince(details)
  return tonumber(string.match(details, '\ngrants (%d+)$') or '')
end

-- standing returns the line that ends the details of the client's list.
local function standing(state)
  local at = math.max(time[1] * 1000000 + time[2] + ARGV[7], 0)
  if state == 'waits' then return '\nwaits ' .. digits(at) .. ' ' .. ARGV[8] end
  if state == 'new' and ownDetails then
    return string.match(ownDetails, '\ngrants %d+$') or string.match(ownDetails, '\nnew$')
      or string.match(ownDetails, '\nwaits %d+ [^\n]*$') or ''
  end
  if state == 'new' then return '\nnew' end
  if tonumber(ARGV[7]) == 0 then -- it begins now, so after all others, even in the same microsecond
    for _, list in ipairs(lists) do at = math.max(at, (grantsSince(list[4]) or 0) + 1) end
  end
  return '\ngrants ' .. digits(math.min(at, grantsSince(ownDetails or '') or at))
end

local details = ARGV[4]
if records and ARGV[6] ~= '' then details = details .. standing(ARGV[6]) end
table.sort(lists, function(a, b) return a[2] > b[2] end)
if records then table.insert(lists, 1, {own, now, date, details}) end
while #lists > maxLists do
  unwanted[#unwanted + 1] = table.remove(lists)[1]
end

-- keepHash renews the hash's TTL. On a server that may evict keys it removes the TTL instead, so
-- that the volatile policies keep the lists. Suppose that the hash is evicted at 03:00:01. A client
-- that starts with other nodes before 03:00:10 would see no earlier list, and grant held locks.
-- A client that has only just started has spares on any server, so the field evicts decides.
local function keepHash()
  local mayBeEvicted = spares and call('HGET', spares.node, 'evicts')
  if mayBeEvicted and type(redis.pcall('PERSIST', hash)) == 'number' then return end
  call('PEXPIRE', hash, ARGV[5])
end

-- Deleting comes first, so that the hash stays small for a user who may not delete.
if writes then
  for _, field in ipairs(unwanted) do call('HDEL', hash, field) end
  if name == '' then
    name = ARGV[1]
    call('HSET', hash, 'node', digits(now) .. ' ' .. name)
  end
  if records then call('HSET', hash, own, digits(now) .. ' ' .. digits(date) .. ' ' .. details) end
  keepHash()
end

local reply = {'+', time[1], time[2]}
local function add(...)
  for _, text in ipairs({...}) do reply[#reply + 1] = #text .. ' ' .. text end
end
add(name, digits(now - named))
for _, list in ipairs(lists) do
  add(list[1], digits(now - list[2]), digits(now - list[3]), list[4])
end
return table.concat(reply, ' ')
