-- announce: stores a job's schedule, and lists the job.
--
-- A late copy can restore an old schedule until the next refresh. It deletes no record, and
-- shortens no TTL.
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
-- open.lua, conflict.lua, former.lua and plan.lua are prepended. One call can announce many
-- jobs: it has all keys and arguments of the first job, then key 1 and arguments 1 to 5 of each
-- further one.
local head = ''

-- letterFor returns the reply for the fields conflict, writer and request of a hash.
local function letterFor(hash, conflict, writer, request)
  if not (conflict or writer or request) then return '+' end
  if now() < conflictEnd(conflict) then return 'm' end
  local stored = request and call('HMGET', hash, 't' .. request, 'e' .. request)
  local record = stored and stored[1]
  if record and isOpen(hash, request, stored) then return 'w' end
  local replaced = tonumber(string.match(writer or '', '^%d+') or '0')
  local claimed = tonumber(string.match(record or '', '^(%d+) run ') or '0') / 1000
  return now() - math.max(replaced, claimed) < 60000 and 'w' or '+'
end

local function announce(hash, mode, announcer, text, job, started)
  local stored = call('HMGET', hash, 'plan', 'zones', 'started', 'conflict', 'writer', 'request',
    'first', 'former')
  local conflict, writer, request = stored[4], stored[5], stored[6]
  local schedule, ours, zones = parseSchedule(text)
  local since, theirs = parsePlan(stored[1])
  local same = theirs == ours
  local first, absent, rest = string.match(announcer, '^(%w+),?(%d*):(.*)$')
  if first == 'stopped' then
    if since and stored[7] ~= first then noteStop(hash, stored[8]) end
    return '+', ''
  end
  if since and not same and tonumber(since) < (tonumber(absent or '') or 0) then
    stored[7], stored[8] = 'stopped', noteStop(hash, stored[8])
  end
  announcer = rest or announcer
  local theirFirst = tonumber(stored[7] or 0) or now()
  first = math.max(tonumber(first or 0), same and theirFirst or 0)
  -- The field is left out where the time in plan says as much: for a job's first schedule.
  local needed = first > (same and tonumber(since) or now())
    or first > 0 and (stored[8] or since and not same)
  update(hash, 'first', stored[7], needed and string.format('%.0f', first) or nil)
  if tonumber(started) > (tonumber(stored[3]) or 0) then call('HSET', hash, 'started', started) end
  if same and mode == '?' then
    update(hash, 'zones', stored[2], zones and since .. ' ' .. zones)
  else
    storePlan(hash, stored, same and since, schedule, zones)
    if since and not same then
      noteFormer(hash, stored[8], now(), theirs, tonumber(since), theirFirst)
      noteReplacement(hash, now(), announcer, ours, theirs, tonumber(since))
      conflict, writer = unpack(call('HMGET', hash, 'conflict', 'writer'))
    end
    keepJob(hash, job, ARGV[6])
  end
  return letterFor(hash, conflict, writer, request), ''
end
