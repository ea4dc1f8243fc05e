-- announce: stores a job's schedule, and lists the job.
--
-- A late copy can restore an old schedule until the next refresh. It deletes no record, and
-- shortens no TTL.
--
-- The script has four parts: read, classify, write and decide. Start with the last one.
--
-- KEYS  1 hash with the fencing counter and the ticks  2 the list of jobs
-- ARGV  1 '' always announces the job. '?' is a refresh: it announces the job only if the hash has
--         a different schedule or none, and otherwise costs one read.
--       2 for how long the replica has had the job, ms, and its identity. A value for the
--         field first (see former.lua) and a colon can come first; 'stopped' announces nothing.
--         A comma and a time, ms, before the colon say that the row was deleted or invalid then.
--       3 the schedule (see plan.lua)  4 the job's name; '' does not list the job
--       5 when the replica started, ms, or 0. The field started holds the latest of these times.
--       6 TTL of both keys, ms
--
-- Reply: one letter
--   +  done
--   m  done, and live replicas have different schedules for the job (see conflict.lua)
--   w  done, and the job may have a run that this schedule does not list. The newest request lacks
--      its promised result; or in the last minute the schedule was replaced, or a request was
--      claimed that promises no result.
--
-- open.lua, conflict.lua, former.lua, plan.lua and read.lua are prepended. One call can announce
-- many jobs: it has all keys and arguments of the first job, then key 1 and arguments 1 to 5 of
-- each further one.
local head = ''
local ttl = ARGV[6]

---- 1. Read ----

-- The times in these fields are in ms.
local jobFields = {
  'plan',     -- the schedule, and since when this node has had it; see plan.lua
  'zones',    -- its time zones
  'started',  -- when the youngest replica started
  'conflict', -- the schedules on which live replicas disagree; see conflict.lua
  'writer',   -- who replaced the schedule last, and when
  'request',  -- the time of the newest request; see commit.lua
  'first',    -- the ticks of the schedule count only after this time; or 'stopped'
  'former',   -- the earlier schedules; see former.lua
}

-- readStored returns the fields of a job's hash. If it has a schedule, since and description are
-- those in plan.
local function readStored(hash)
  local stored = readFields(hash, jobFields)
  stored.since, stored.description = parsePlan(stored.plan)
  return stored
end

-- parseAnnouncement returns what arguments 2 and 3 say.
local function parseAnnouncement(announcer, text)
  local first, absentAt, rest = string.match(announcer, '^(%w+),?(%d*):(.*)$')
  local schedule, description, zones = parseSchedule(text)
  return {
    schedule = schedule,
    description = description,
    zones = zones,
    stopped = first == 'stopped',             -- the row is deleted or invalid
    first = tonumber(first or 0),             -- only later ticks count
    absentAt = tonumber(absentAt or '') or 0, -- when the replica last saw the row like that
    announcer = rest or announcer,            -- for how long it has had the job, and its identity
  }
end

---- 2. Classify ----

local function isSame(ours, stored) return ours.description == stored.description end

-- replaces reports whether the hash has a schedule, and ours is another one.
local function replaces(ours, stored) return stored.since and not isSame(ours, stored) end

-- storedFirst returns the time after which the ticks of the stored schedule count. If its row was
-- stopped, no tick so far counts.
local function storedFirst(stored) return tonumber(stored.first or 0) or now() end

-- newFirst returns the value for the field first, or nil. The same schedule never lowers it. The
-- field is left out where the time in plan says as much: for a job's first schedule.
local function newFirst(ours, stored)
  local same = isSame(ours, stored)
  local first = math.max(ours.first, same and storedFirst(stored) or 0)
  local planTime = same and tonumber(stored.since) or now()
  local hasFormer = stored.former or replaces(ours, stored)
  if first > planTime or (first > 0 and hasFormer) then return string.format('%.0f', first) end
  return nil
end

-- letterFor returns the reply for the fields conflict, writer and request.
local function letterFor(hash, stored)
  local conflict, writer, request = stored.conflict, stored.writer, stored.request
  if not (conflict or writer or request) then return '+' end
  if now() < conflictEnd(conflict) then return 'm' end
  local tick = request and call('HMGET', hash, 't' .. request, 'e' .. request)
  local record = tick and tick[1]
  if record and isOpen(hash, request, tick) then return 'w' end
  local replacedAt = tonumber(string.match(writer or '', '^%d+') or '0')
  local claimedAt = tonumber(string.match(record or '', '^(%d+) run ') or '0') / 1000
  return now() - math.max(replacedAt, claimedAt) < 60000 and 'w' or '+'
end

---- 3. Write ---- Nothing above this line writes.

-- stop records that the row of the stored schedule was deleted or invalid. It updates stored.
local function stop(hash, stored)
  stored.former = noteStop(hash, stored.former)
  stored.first = 'stopped'
end

-- storeStarted raises the field started to a replica's start.
local function storeStarted(hash, stored, started)
  if tonumber(started) > (tonumber(stored.started) or 0) then
    call('HSET', hash, 'started', started)
  end
end

-- storeSchedule writes our schedule. The same schedule keeps its time.
local function storeSchedule(hash, ours, stored)
  local since = isSame(ours, stored) and stored.since
  storePlan(hash, {stored.plan, stored.zones}, since, ours.schedule, ours.zones)
end

-- retire remembers the schedule that ours has replaced, and who replaced it. That can show a
-- conflict, so it updates stored.
local function retire(hash, ours, stored)
  local since = tonumber(stored.since)
  noteFormer(hash, stored.former, now(), stored.description, since, storedFirst(stored))
  noteReplacement(hash, now(), ours.announcer, ours.description, stored.description, since)
  stored.conflict, stored.writer = unpack(call('HMGET', hash, 'conflict', 'writer'))
end

---- 4. Decide ----

local function announce(hash, mode, announcer, text, job, started)
  local stored, ours = readStored(hash), parseAnnouncement(announcer, text)
  if ours.stopped then
    if stored.since and stored.first ~= 'stopped' then stop(hash, stored) end
    return '+', ''
  end
  -- The row was gone between the two schedules, even if no replica has announced that.
  if replaces(ours, stored) and tonumber(stored.since) < ours.absentAt then stop(hash, stored) end

  update(hash, 'first', stored.first, newFirst(ours, stored))
  storeStarted(hash, stored, started)
  if mode == '?' and isSame(ours, stored) then
    update(hash, 'zones', stored.zones, ours.zones and stored.since .. ' ' .. ours.zones)
  else
    storeSchedule(hash, ours, stored)
    if replaces(ours, stored) then retire(hash, ours, stored) end
    keepJob(hash, job, ttl)
  end
  return letterFor(hash, stored), ''
end
