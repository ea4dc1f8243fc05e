-- note: stores the result of a run and the job's schedule. It needs no lock, because a replica
-- writes only the result of its own run.
--
-- KEYS  1 hash with the fencing counter and the ticks
--       2 the list of jobs (sorted set), scored by when each was last announced, ms
-- ARGV  1 the tick's scheduled time, ms. '' only announces the job. '?' announces it only if the
--         hash has a different schedule or none, so that a periodic check writes nothing.
--         '!' only stores argument 2 in the field waiting, or deletes the field if that is ''. It
--         lists the missed ticks that wait for a catch-up run: their times, separated by spaces.
--         'r' and a scheduled time only stores argument 2 in that field, until the tick has a
--         result. It describes the run's last failed call; see Retry in retry.go.
--       2 the run result: the claim's fencing token, the attempt number, the outcome, the start
--         time and duration in ms, the claim's owner token, a newline, and the error text. The
--         outcome is ok, fail, end (finished, success unknown) or skip (no run). The error text
--         of skip is 'pause' if the job was paused. An announcement has instead: for how long the
--         replica has had the job, ms, and its identity.
--       3 the schedule: the minimum number of ticks to keep, Grace in ms, and the description.
--         If the job has time zones, '@', the zones and a newline come first.
--       4 the job's name; '' does not list the job
--       5 when the replica started, ms; 0 stores nothing
--       6 TTL of both keys, ms
--
-- The field plan holds the time, ms, since which this node has had the schedule, followed by the
-- schedule. A run result never replaces a different schedule, because during a deploy the old
-- replicas finish their runs last. The field started holds the start time of the newest replica.
-- The field zones holds the time in plan, followed by the zones. Earlier versions replace plan
-- alone, and the different times then show that the zones are stale.
--
-- Reply: one letter
--   +  written
--   m  the tick belongs to a claim with a larger token. For an announcement: it was handled, and
--      live replicas have different schedules for the job (see conflict.lua).
--   w  for an announcement: it was handled, and the job may have a run that this schedule does not
--      list. The newest request lacks its promised result; or in the last minute the schedule was
--      replaced, or a request was claimed that promises no result.
--
-- open.lua, drop.lua and conflict.lua are prepended to this script. One call can write for many
-- jobs: it has all keys and arguments of the first job, then key 1 and arguments 1 to 5 of each
-- further one.
local head = ''
local clock = call('TIME')
local now = string.format('%.0f', clock[1] * 1000 + math.floor(clock[2] / 1000))
local jobs, ttl = KEYS[2], ARGV[6]

-- listJob adds the job to the list. Each call also removes one job that has not been announced for
-- so long that its hash has expired.
local function listJob(job)
  redis.pcall('ZADD', jobs, now, job)
  redis.pcall('PEXPIRE', jobs, ttl)
  local oldest = redis.pcall('ZRANGE', jobs, 0, 0, 'WITHSCORES')
  if oldest[2] and tonumber(oldest[2]) < now - ttl then
    redis.pcall('ZREM', jobs, oldest[1])
  end
end

-- isLater reports whether a tick record or run result belongs to a later claim. A result that
-- closed the tick as lost does not count, because the run has finished after all.
local function isLater(text, result)
  return text and not string.find(text, '^%d+ %d+ lost ')
    and tonumber(string.match(text, '^%d+')) > tonumber(string.match(result, '^%d+'))
end

local function announcementReply(hash)
  local conflict, writer, request = unpack(call('HMGET', hash, 'conflict', 'writer', 'request'))
  if tonumber(now) < conflictEnd(conflict) then return 'm' end
  local record = request and call('HGET', hash, 't' .. request)
  if record and isOpen(hash, request) then return 'w' end
  local replaced = tonumber(string.match(writer or '', '^%d+') or '0')
  local claimed = tonumber(string.match(record or '', '^(%d+) run ') or '0') / 1000
  return tonumber(now) - math.max(replaced, claimed) < 60000 and 'w' or '+'
end

local function noteZones(hash, stored, plan, zones)
  local value = zones and string.match(plan, '^%d+ ') .. zones or false
  if value == stored then return end
  if value then call('HSET', hash, 'zones', value) else call('HDEL', hash, 'zones') end
end

local function noteWaiting(hash, ticks)
  if ticks == '' then
    call('HDEL', hash, 'waiting')
  elseif call('PTTL', hash) > 0 then -- a new hash would never expire
    call('HSET', hash, 'waiting', ticks)
  end
  return '+', ''
end

local function noteRetry(hash, tick, retry)
  local stored = call('HMGET', hash, 't' .. tick, 'e' .. tick)
  if stored[1] and not isLater(stored[1], retry) and not isLater(stored[2], retry)
    and (not stored[2] or isOpen(hash, tick)) then
    call('HSET', hash, 'r' .. tick, retry)
  end
  return '+', ''
end

local function note(hash, tick, result, schedule, job, started)
  if string.sub(tick, 1, 1) == 'r' then return noteRetry(hash, string.sub(tick, 2), result) end
  if tick == '!' then return noteWaiting(hash, result) end
  local zones, rest = string.match(schedule, '^@([^\n]*)\n(.*)$')
  schedule = rest or schedule
  local check = tick == '?'
  if check then tick = '' end
  local stored = call('HMGET', hash, 'plan', 't' .. tick, 'e' .. tick, 'started', 'zones',
    'r' .. tick)
  local since, settings, description = string.match(stored[1] or '', '^(%d+) (%d+ %d+) (.*)$')
  local ours = string.match(schedule, '^%d+ %d+ (.*)$')
  local same = description == ours
  if tonumber(started) > (tonumber(stored[4]) or 0) then call('HSET', hash, 'started', started) end
  if same then noteZones(hash, stored[5], stored[1], zones) end
  if check and same then return announcementReply(hash), '' end
  if not since or settings .. ' ' .. description ~= schedule and (same or tick == '') then
    stored[1] = (same and since or now) .. ' ' .. schedule
    call('HSET', hash, 'plan', stored[1])
    if not same then noteZones(hash, stored[5], stored[1], zones) end
  end
  local letter = '+'
  if tick == '' then
    if since and not same then
      noteReplacement(hash, tonumber(now), result, ours, description, tonumber(since))
    end
    letter = announcementReply(hash)
  elseif isLater(stored[2], result) or isLater(stored[3], result) then
    letter = 'm'
  else
    call('HSET', hash, 'e' .. tick, result)
    if stored[6] then call('HDEL', hash, 'r' .. tick) end
    drop(hash, stored[1], string.match(schedule, '^%d+ (%d+)'))
  end
  if call('PTTL', hash) < tonumber(ttl) then call('PEXPIRE', hash, ttl) end
  if job ~= '' then listJob(job) end
  return letter, ''
end
