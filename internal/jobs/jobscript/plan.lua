-- plan: keeps a job's stored schedule, and its entry in the list of jobs. This fragment is
-- prepended to announce.lua and result.lua.
--
-- KEYS  2 the list of jobs (sorted set), scored by when each was last announced, ms
--
-- A schedule is the minimum number of ticks to keep, Grace in ms, and the description. In an
-- argument, '@', the job's time zones and a newline come first, if it has any.
--
-- The field plan holds the time, ms, since which this node has had the schedule, followed by the
-- schedule. The field zones holds the time in plan, followed by the zones. If the two times differ,
-- the zones are stale. For the format of the zones, see Spec.Zones in schedule/internal/spec, and
-- exactlyOncePrefix in owed.go.
--
-- The zones are not in the description, because that of an interval names none, and its wording
-- must never change. The number of ticks to keep is stored here, so that the commits of many jobs
-- can share a call. The list is sorted by time, so that finding stale jobs takes one lookup.
local call = redis.call
local clock
local score -- now() as text
local listIsKept = false -- this call has renewed the list, and found no job to remove

-- now returns the node's time, ms. A refresh that changes nothing does not need it.
local function now()
  clock = clock or call('TIME')
  return clock[1] * 1000 + math.floor(clock[2] / 1000)
end

-- parseSchedule splits an argument into the schedule, its description and the zones.
local function parseSchedule(text)
  local zones, schedule = string.match(text, '^@([^\n]*)\n(.*)$')
  schedule = schedule or text
  return schedule, string.match(schedule, '^%d+ %d+ (.*)$'), zones
end

-- parsePlan returns the time and the description in the field plan, or nil.
local function parsePlan(plan)
  return string.match(plan or '', '^(%d+) %d+ %d+ (.*)$')
end

-- update sets a field, or deletes it if value is nil. It writes nothing if the value is stored.
local function update(hash, field, stored, value)
  if (value or false) == stored then return end
  if value then call('HSET', hash, field, value) else call('HDEL', hash, field) end
end

-- storePlan updates the fields plan and zones, which are stored[1] and stored[2], and returns plan.
-- Without since, the schedule is new.
local function storePlan(hash, stored, since, schedule, zones)
  since = since or string.format('%.0f', now())
  local plan = since .. ' ' .. schedule
  update(hash, 'plan', stored[1], plan)
  update(hash, 'zones', stored[2], zones and since .. ' ' .. zones)
  return plan
end

-- keepJob renews the hash, and adds the job to the list unless its name is ''. It also removes one
-- job that has not been announced for so long that its hash has expired.
local function keepJob(hash, job, ttl)
  if call('PTTL', hash) < tonumber(ttl) then call('PEXPIRE', hash, ttl) end
  if job == '' then return end
  local jobs = KEYS[2]
  score = score or string.format('%.0f', now())
  redis.pcall('ZADD', jobs, score, job)
  if listIsKept then return end
  local renewed = redis.pcall('PEXPIRE', jobs, ttl) == 1
  local oldest = redis.pcall('ZRANGE', jobs, 0, 0, 'WITHSCORES')
  if oldest[2] and tonumber(oldest[2]) < now() - ttl then
    redis.pcall('ZREM', jobs, oldest[1])
  else
    listIsKept = renewed
  end
end
