-- result: stores the result of a run in the field e<time>. It needs no lock, because a replica
-- writes only the result of its own run. While a node is joining, scans also copy results.
--
-- A late copy yields to a larger token, and can only close a tick.
--
-- The result is a field of its own, so the tick record stays as its commit wrote it.
--
-- KEYS  1 hash with the fencing counter and the ticks  2 the list of jobs
-- ARGV  1 the tick's scheduled time, ms
--       2 the run result: the claim's fencing token, the attempt number, the outcome, the start
--         time and duration in ms, the claim's owner token, a newline, and the error text. The
--         outcome is ok, fail, end (finished, success unknown) or skip (no run). The error text
--         of skip is 'pause' if the job was paused.
--       3 the schedule (see plan.lua). It never replaces a different one, because during a deploy
--         the old replicas finish their runs last.
--       4 the job's name  5 TTL of both keys, ms
--
-- Reply: one letter
--   +  written
--   m  the tick belongs to a claim with a larger token
--
-- open.lua, drop.lua, plan.lua, marks.lua and offsets.lua are prepended to this script. One call
-- can write for many jobs: it has all keys and arguments of the first job, then key 1 and arguments
-- 1 to 4 of each further one.
local head = ''

-- markResult leaves a mark as a commit does, on a server that may evict keys. Suppose that nodes A
-- and B have the commit of 03:00, and that B and C get its result. If C evicted the result without
-- a mark, A and C would accept a second attempt.
local function markResult(hash, tick, plan)
  local mark = readMark(hash)
  if not mark or mark.time and mark.time >= tick then return end
  if not call('HGET', hash, 'gone') then call('HSET', hash, 'gone', goneUpTo(mark, plan)) end
  raiseMark(mark, tick, ARGV[5])
end

local function result(hash, tick, run, text, job)
  local stored = call('HMGET', hash, 'plan', 'zones', 't' .. tick, 'e' .. tick, 'r' .. tick,
    'offsets')
  local schedule, ours, zones = parseSchedule(text)
  local plan = stored[1]
  local since, theirs = parsePlan(plan)
  if not since or theirs == ours then plan = storePlan(hash, stored, since, schedule, zones) end
  local stale = supersedes(stored[3], run) or supersedes(stored[4], run)
  if not stale then
    if spares then markResult(hash, tonumber(tick), stored[1]) end
    call('HSET', hash, 'e' .. tick, run)
    noteOffset(hash, stored[6], run)
    if stored[5] then call('HDEL', hash, 'r' .. tick) end
    -- If the node has the tick's record, the commit has pruned, and the result adds no tick.
    if not stored[3] then drop(hash, plan, string.match(schedule, '^%d+ (%d+)')) end
  end
  keepJob(hash, job, ARGV[5])
  return stale and 'm' or '+', ''
end
