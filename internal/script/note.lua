-- note: writes down how the run of a tick went, and what the job is. It needs no lock, because who
-- ran a tick says only what is true of its own run.
--
-- KEYS  1 register and marks (hash)  2 all jobs (sorted set), by when each was last announced, ms
-- ARGV  1 the tick's instant, ms; '': none, the job is only announced; '?': the job is announced
--         only if the hash has another schedule or none, so that a periodic check writes nothing
--       2 the course of the run: the claim's fencing token, which attempt it was, its outcome (ok,
--         fail, end: how is not known, or skip: there was no run), when it began and how long it
--         took, ms, the owner token of the claim; a line feed, and the error's text
--       3 the job's plan: how many ticks to keep at least, Grace in ms, and the schedule in words
--       4 the job's name  5 when the replica started, ms; 0: not to be stored
--       6 the life of both keys, ms
--
-- The hash keeps the plan behind the time, ms, since when this node has known that schedule. The
-- end of a run does not replace another schedule: in a deploy, old replicas finish their runs last.
-- The field started keeps the start time of the youngest replica.
--
-- Reply: one letter
--   +  written
--   m  a claim with a larger token has the tick
--
-- The text of drop.lua comes before this one. One call can have the notes of many jobs: it has all
-- keys and arguments of the first job, then for each further job its key 1 and its arguments 1 to
-- 5. The rest is the same for all.
local head = ''
local clock = call('TIME')
local now = string.format('%.0f', clock[1] * 1000 + math.floor(clock[2] / 1000))
local jobs, life = KEYS[2], ARGV[6]

-- list keeps the list of jobs. Each time it removes one that nobody has announced for so long that
-- the rest of it has expired, too.
local function list(job)
  redis.pcall('ZADD', jobs, now, job)
  redis.pcall('PEXPIRE', jobs, life)
  local oldest = redis.pcall('ZRANGE', jobs, 0, 0, 'WITHSCORES')
  if oldest[2] and tonumber(oldest[2]) < now - life then
    redis.pcall('ZREM', jobs, oldest[1])
  end
end

-- later reports whether a mark or a course is that of a later claim. One that closed the tick as lost
-- does not count: its runner has come to an end after all.
local function later(text, course)
  return text and not string.find(text, '^%d+ %d+ lost ') and tonumber(string.match(text, '^%d+')) > tonumber(string.match(course, '^%d+'))
end

local function note(hash, tick, course, plan, job, started)
  local check = tick == '?'
  if check then tick = '' end
  local had = call('HMGET', hash, 'plan', 't' .. tick, 'e' .. tick, 'started')
  local since, terms, words = string.match(had[1] or '', '^(%d+) (%d+ %d+) (.*)$')
  local same = words == string.match(plan, '^%d+ %d+ (.*)$')
  if tonumber(started) > (tonumber(had[4]) or 0) then call('HSET', hash, 'started', started) end
  if check and same then return '+', '' end
  if not since or terms .. ' ' .. words ~= plan and (same or tick == '') then
    had[1] = (same and since or now) .. ' ' .. plan
    call('HSET', hash, 'plan', had[1])
  end
  local letter = '+'
  if tick ~= '' and (later(had[2], course) or later(had[3], course)) then
    letter = 'm'
  elseif tick ~= '' then
    call('HSET', hash, 'e' .. tick, course)
    drop(hash, had[1], string.match(plan, '^%d+ (%d+)'))
  end
  if call('PTTL', hash) < tonumber(life) then call('PEXPIRE', hash, life) end
  list(job)
  return letter, ''
end
