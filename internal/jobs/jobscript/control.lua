-- control: reads and writes the control records, which hold what operators have asked of jobs. It
-- needs no lock, because the larger version of a record always wins.
--
-- A late copy yields to a larger version, and a request keeps its expiry time.
--
-- KEYS  1 the control hash  2 the list of jobs (sorted set; see plan.lua)
-- ARGV  1 the mode:
--           poll  returns only the stamp, and renews the hash's TTL about once a day
--           get   returns the records named by the arguments from 4 on, or all records
--           since returns the records that were written since the stamp in argument 4, or all
--                 records if changes does not go back that far
--           put   writes the fields and values from argument 4 on, unless the stored value wins
--           copy  is put for records that other nodes have taken: only maxSize limits it
--           list  adds jobs to the list. Argument 4 is how long a job stays listed, ms. Pairs of a
--                 job's name and the time of its last announcement, ms, follow.
--       2 TTL of the hash, ms  3 the channel that is notified of a change, except a forget
--
-- A record's field is '<kind> <scheduled time in ms, or 0> <job>'. Its value starts with the
-- version and the expiry time in ms (0 for never); see Control.Value in control.go for the rest.
-- The hash has five more fields:
--   stamp    a number that grows with every change
--   changes  the latest stamps, newest first, and the fields that were written between them, each
--            between newlines. It is void unless it begins with stamp, because a writer before
--            stored format 11 does not update it.
--   size     the bytes that all records take in a reply
--   swept    when put last deleted the expired records, ms
--   evicted  when put last deleted records before their expiry, ms
--
-- Reply: "+", the node's time, and strings as in ticks.lua: the stamp (0 if there is no hash), the
-- number of records that put refused for lack of space, and for get and since the fields and
-- values. These include the field evicted, if it exists, and the field since if they are only the
-- changes.
--
-- At maxmemory, poll, get and since work, and the other modes fail at their first write.
local call, hash, ttl = redis.call, KEYS[1], ARGV[2]
local time = call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)
local stored = call('HMGET', hash, 'stamp', 'size', 'swept', 'evicted', 'changes')
local stamp, size = tonumber(stored[1]) or 0, tonumber(stored[2]) or 0
local refused = 0

-- All records must fit into one reply (MaxReadReply). Pauses in force and requests are pinned, and
-- stop early. The other records are evicted to make room, so a job can always be resumed.
local maxPauses, maxPinned = 256 * 1024, 288 * 1024 -- of pinned records, for a new pause or request
local evictDownTo, evictAbove, maxSize = 320 * 1024, 360 * 1024, 376 * 1024
local maxChanges, sweepStep = 4 * 1024, 8 * 1024

-- keepHash renews the hash's TTL. On a server that may evict keys it removes the TTL instead, so
-- that the volatile policies keep a pause. left is the hash's PTTL, if the caller needs no renewal
-- within a day of the last.
local function keepHash(left)
  if spares and (left == -1 or type(redis.pcall('PERSIST', hash)) == 'number') then return end
  if not left or left < ttl - 86400000 then redis.pcall('PEXPIRE', hash, ttl) end
end

local function digits(n) return string.format('%.0f', n) end
local function isRecord(field) return string.find(field, '^%a+ %d+ ') end
local function versionOf(value) return tonumber(string.match(value, '^%d+')) end
local function expiryOf(value) return tonumber(string.match(value, '^%d+ (%d+) ') or '') end
local function sizeOf(field, value) return value and #field + #value + 12 or 0 end

local changes = '\n' .. digits(stamp) .. '\n'
if string.sub(stored[5] or '', 1, #changes) == changes then changes = stored[5] end

local function isLive(value)
  local expiry = value and expiryOf(value)
  return expiry and (expiry == 0 or expiry > now)
end

local function isPinned(field, value)
  return expiryOf(value) == 0 or string.find(field, '^run ') or string.find(field, '^rerun ')
end

-- wins compares two values by version, and then by bytes. Lua's < would use the server's locale.
local function wins(a, b)
  if versionOf(a) ~= versionOf(b) then return versionOf(a) > versionOf(b) end
  for i = 1, math.min(#a, #b) do
    local x, y = string.byte(a, i), string.byte(b, i)
    if x ~= y then return x > y end
  end
  return #a > #b
end

-- forRecords calls f with each of the fields that is a record, and its value.
local function forRecords(fields, f)
  for first = 1, #fields, 1000 do -- unpack has a limit
    local values = call('HMGET', hash, unpack(fields, first, math.min(first + 999, #fields)))
    for i, value in ipairs(values) do
      local field = fields[first + i - 1]
      if value and isRecord(field) then f(field, value) end
    end
  end
end

-- sweep deletes the expired records and recounts the size. It returns the size of the pinned
-- records, and the other records. Its cost grows with the number of records, so it runs only when
-- isSweepDue, and when space is short.
local function sweep()
  call('HSET', hash, 'swept', digits(now))
  size = 0
  local pinned, others = 0, {}
  forRecords(call('HKEYS', hash), function(field, value)
    if isLive(value) then
      size = size + sizeOf(field, value)
      if isPinned(field, value) then
        pinned = pinned + sizeOf(field, value)
      else
        others[#others + 1] = {field = field, value = value}
      end
    else
      call('HDEL', hash, field)
    end
  end)
  call('HSET', hash, 'size', digits(size))
  keepHash()
  return pinned, others
end

-- isSweepDue allows a sweep once a minute, after a write that found the given size. A large hash
-- must also have grown past a multiple of sweepStep, or each occasional action would read it all.
local function isSweepDue(sizeBefore)
  local isWorthwhile = size < sweepStep or size % sweepStep < size - sizeBefore
  return isWorthwhile and math.abs(now - (tonumber(stored[3]) or 0)) >= 60000
end

-- evict deletes the records that would expire first. Those of a Resume that ended no pause go
-- before all others.
local function evict()
  local _, others = sweep()
  for _, r in ipairs(others) do
    local idle = string.find(r.field, '^pause ') and string.find(r.value, '^%d+ %d+ 0 ')
    r.rank = expiryOf(r.value) - (idle and ttl or 0)
  end
  table.sort(others, function(a, b) return a.rank < b.rank end)
  for _, r in ipairs(others) do
    if size <= evictDownTo then break end
    size = size - sizeOf(r.field, r.value)
    call('HDEL', hash, r.field)
    call('HSET', hash, 'size', digits(size), 'evicted', digits(now), 'changes', '')
    changes = '' -- it does not name the deleted records
  end
end

-- mayPin reports whether the pinned records stay within their limit if value replaces old.
local function mayPin(field, value, old)
  local replaced = isLive(old) and isPinned(field, old) and sizeOf(field, old) or 0
  local growth = sizeOf(field, value) - replaced
  local limit = expiryOf(value) == 0 and replaced == 0 and maxPauses or maxPinned
  return growth <= 0 or size + growth <= limit or sweep() + growth <= limit
end

-- unlist removes a job from the list, unless it was announced after a time, in us. Adding 0 to the
-- score reads it, because the documented ACL rule does not allow ZSCORE.
local function unlist(job, at)
  local seen = redis.pcall('ZADD', KEYS[2], 'XX', 'INCR', 0, job)
  if type(seen) == 'string' and tonumber(seen) * 1000 <= at then
    redis.pcall('ZREM', KEYS[2], job)
  end
end

-- put writes one record, and reports whether that changed the hash.
local function put(field, value)
  local old = call('HGET', hash, field)
  if not isLive(value) or isLive(old) and not wins(value, old) then return false end
  local fits = ARGV[1] == 'copy' or not isPinned(field, value) or mayPin(field, value, old)
  if fits and size + sizeOf(field, value) > evictAbove then evict() end
  local growth = sizeOf(field, value) - sizeOf(field, call('HGET', hash, field))
  if not fits or growth > 0 and size + growth > maxSize then
    refused = refused + 1
    return false
  end
  size = size + growth
  call('HSET', hash, field, value, 'size', digits(size))
  changes = string.find(field, '\n') and '' or '\n' .. field .. changes
  if string.find(field, '^forget 0 ') then unlist(string.sub(field, 10), versionOf(value)) end
  return true
end

-- list copies a job from another node's list, unless it has expired or was forgotten since.
local function list(job, seen, lifetime)
  local left = math.min(seen + lifetime - now, lifetime)
  local forget = call('HGET', hash, 'forget 0 ' .. job)
  if left <= 0 or isLive(forget) and seen * 1000 <= versionOf(forget) then return end
  call('ZADD', KEYS[2], 'NX', digits(seen), job)
  if call('PTTL', KEYS[2]) < left then call('PEXPIRE', KEYS[2], digits(left)) end
end

if ARGV[1] == 'put' or ARGV[1] == 'copy' then
  local changed, urgent, sizeBefore = false, false, size
  for i = 4, #ARGV - 1, 2 do
    if put(ARGV[i], ARGV[i + 1]) then
      changed, urgent = true, urgent or not string.find(ARGV[i], '^forget ')
    end
  end
  if changed then
    stamp = math.max(time[1] * 1000000 + time[2], stamp + 1)
    changes = string.sub('\n' .. digits(stamp) .. changes, 1, maxChanges)
    call('HSET', hash, 'stamp', digits(stamp), 'changes', changes)
    if isSweepDue(sizeBefore) then sweep() else keepHash() end
  end
  -- Replicas also poll. Each of them forgets a deleted row, which must not wake all the others.
  if urgent then redis.pcall('PUBLISH', ARGV[3], '') end
elseif ARGV[1] == 'list' then
  for i = 5, #ARGV - 1, 2 do list(ARGV[i], tonumber(ARGV[i + 1]), tonumber(ARGV[4])) end
elseif ARGV[1] == 'poll' and stamp > 0 then
  keepHash(call('PTTL', hash))
end

local reply = {'+', time[1], time[2]}
local function add(a, b) reply[#reply + 1] = #a .. ' ' .. a .. ' ' .. #b .. ' ' .. b end

local function addRecords(fields)
  forRecords(fields, function(field, value)
    if isLive(value) then add(field, value) end
  end)
end

-- addChanges adds the records that lines name. For one that has expired, it adds a value that has
-- expired too, or the reader would keep the pause that a Resume replaced 30 days ago.
local function addChanges(lines)
  local added = {}
  add('since', ARGV[4])
  for field in string.gmatch(lines, '[^\n]+') do
    if isRecord(field) and not added[field] then
      local value = call('HGET', hash, field)
      add(field, isLive(value) and value or '0 1 0 0 \n')
      added[field] = true
    end
  end
end

add(digits(stamp), digits(refused))
if stored[4] and (ARGV[1] == 'get' or ARGV[1] == 'since') then add('evicted', stored[4]) end
if ARGV[1] == 'get' then
  addRecords(#ARGV > 3 and {unpack(ARGV, 4)} or call('HKEYS', hash))
elseif ARGV[1] == 'since' then
  local at = string.find(changes, '\n' .. ARGV[4] .. '\n', 1, true)
  if at then addChanges(string.sub(changes, 1, at)) else addRecords(call('HKEYS', hash)) end
end
reply = table.concat(reply, ' ')
if #reply > 384 * 1024 then -- MaxReadReply
  return redis.error_reply('ERR the control records are too large: delete their key')
end
return reply
