-- conflict: notices that live replicas have different schedules for a job. Such replicas keep
-- replacing each other's stored schedule. This fragment is prepended to announce.lua.
--
-- The nodes store the conflict, because with fifty replicas against one, most never see the other
-- schedule. It depends on how long both sides have had their schedules, so that a series of deploys
-- does not look like one.
--
-- It uses two fields of the job's hash. Times are in ms.
--   writer    who replaced the schedule last: when; for how long that replica had had the job; two
--             numbers that are not used; and the replica's identity
--   conflict  until when the conflict is in force; then the identity and the schedule's description
--             of each side, as strings with their lengths (see ticks.lua)
local minOverlap = 300000 -- longer than a deploy takes
local minHold = 120000 -- three refreshes

local function conflictEnd(conflict)
  return tonumber(string.match(conflict or '', '^%d+') or '0')
end

-- noteReplacement records that an announcement has replaced the description theirs, which was
-- stored at the time written, with ours.
local function noteReplacement(hash, now, announcer, ours, theirs, written)
  local stored = redis.call('HMGET', hash, 'writer', 'conflict')
  local age, replica = string.match(announcer, '^(%d+) (.*)$')
  if not age then return end
  local at, theirAge, other = string.match(stored[1] or '', '^(%d+) (%d+) %d+ %d+ (.*)$')
  local ourStart, oldEnd = now - tonumber(age), conflictEnd(stored[2])
  local proven, newEnd = false, written + minHold
  if tonumber(at) == written then
    -- Both replicas had had the job for this long when the other one wrote.
    proven = math.min(tonumber(theirAge), written - ourStart) >= minOverlap
  else
    -- Their schedule has replaced none, so its writer is unknown. That proves no conflict.
    other = ''
    newEnd = math.max(oldEnd, newEnd)
  end
  redis.call('HSET', hash, 'writer', string.format('%.0f %s 0 0 ', now, age) .. replica)
  if not proven and now >= oldEnd then return end
  local conflict = string.format('%.0f', newEnd)
  for _, text in ipairs({replica, ours, other, theirs}) do
    conflict = conflict .. ' ' .. #text .. ' ' .. text
  end
  redis.call('HSET', hash, 'conflict', conflict)
end

