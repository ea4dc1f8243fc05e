-- conflict: notices that live replicas have different schedules for a job. Such replicas keep
-- replacing each other's stored schedule. This fragment is prepended to announce.lua.
--
-- The nodes store the conflict, because with fifty replicas against one, most never see the other
-- schedule. It depends on how long both sides have had their schedules, so that a series of deploys
-- does not look like one.
--
-- It uses two fields of the job's hash, which earlier versions ignore. Times are in ms.
--   writer    who replaced the schedule last: when; for how long that replica had had the job; the
--             last two sightings of an unnamed writer (see below); and the replica's identity
--   conflict  until when the conflict is in force; then the identity and the schedule's description
--             of each side, as strings with their lengths (see ticks.lua)
local minOverlap = 300000 -- longer than a deploy takes
local minHold = 120000 -- three refreshes
local maxHold = 5700000 -- an earlier version announces its jobs at least every 90 minutes

local function conflictEnd(conflict)
  return tonumber(string.match(conflict or '', '^%d+') or '0')
end

-- noteReplacement records that an announcement has replaced the description theirs, which was
-- stored at the time written, with ours.
local function noteReplacement(hash, now, announcer, ours, theirs, written)
  local stored = redis.call('HMGET', hash, 'writer', 'conflict')
  local age, replica = string.match(announcer, '^(%d+) (.*)$')
  if not age then return end
  local at, theirAge, first, second, other =
    string.match(stored[1] or '', '^(%d+) (%d+) (%d+) (%d+) (.*)$')
  at, first, second = tonumber(at) or 0, tonumber(first) or 0, tonumber(second) or 0
  local ourStart, oldEnd = now - tonumber(age), conflictEnd(stored[2])
  local proven, newEnd = false, written + minHold
  if other and at == written then
    -- Both replicas had had the job for this long when the other one wrote.
    proven = math.min(tonumber(theirAge), written - ourStart) >= minOverlap
  else
    -- An earlier version leaves no name and no age. A deploy explains one sighting of it, and the
    -- rollback a second. It writes only after its runs and about hourly, so the conflict must last
    -- until its next write.
    other = ''
    if written - second >= minOverlap then
      proven = first >= ourStart and written - first <= 2 * maxHold
      first, second = second, written
    end
    newEnd = math.max(oldEnd, written + math.min(minHold + 3 * (written - at), maxHold))
  end
  redis.call('HSET', hash, 'writer',
    string.format('%.0f %s %.0f %.0f ', now, age, first, second) .. replica)
  if not proven and now >= oldEnd then return end
  local conflict = string.format('%.0f', newEnd)
  for _, text in ipairs({replica, ours, other, theirs}) do
    conflict = conflict .. ' ' .. #text .. ' ' .. text
  end
  redis.call('HSET', hash, 'conflict', conflict)
end

