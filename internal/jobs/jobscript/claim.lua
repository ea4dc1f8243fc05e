-- claim: takes the claim lock of a job for one tick, and reads the record of that tick.
--
-- A late copy writes no record. It can block the claim lock for its TTL, which delays other claims.
--
-- KEYS  1 claim lock  2 hash with the fencing counter and the ticks  3 ql:node  4 the control hash
-- ARGV  1-9 as in acquire.lua  10 the tick's scheduled time, ms
--       11 what to do if another claim has a record of the tick: 'leave' takes no lock; '' takes
--          the claim lock anyway, to replace the record of a dead replica
--       12 the position in key 1 at which the job's name starts
--
-- Reply: as for acquire, with two additions:
--   e  the tick is not due yet by this node's clock, and no lock was taken
--   -  is also the reply for 'leave', with PTTL 0 and the owner token from the tick record
-- A newline follows, and then the time up to which old ticks were pruned (0 if none were). If the
-- hash was evicted or the node has failed over, a semicolon and the time up to which records may be
-- missing follow. If the job has a pause record, its version, start and end follow, each after a
-- comma. If the tick has a record, a space and the record follow: fencing token, state, owner token.
--
-- If the job has had another offset from WithSpread, the record of the same period with that offset
-- counts as the record of the tick. If the period was due earlier with such an offset, '<' and
-- the difference in ms come before the pause.
--
-- The fencing token exceeds that of the job's cancel record, even if the client's clock is behind.
--
-- maxttl.lua, node.lua, acquire.lua, marks.lua and offsets.lua are prepended. As in acquire.lua,
-- one call can claim the ticks of many jobs that are due at the same time.
local tick, leave = ARGV[10], ARGV[11] == 'leave' and not refusal
local nameStart = tonumber(ARGV[12])
local early = now / 1000 < tonumber(tick)
local formerLinger = 60000 -- FormerLinger

-- recordAt returns the record of another tick, its offset if it has one, and whether that offset
-- is doubtful. A result can stand in for the record, because a commit may have reached only a bare
-- majority, and a node that has restarted since counts as read.
local function recordAt(hash, at)
  local stored = call('HMGET', hash, string.format('t%.0f', at), string.format('e%.0f', at))
  if stored[1] then return stored[1], offsetOf(stored[1]) end
  local fencing, owner = string.match(stored[2] or '', '^(%d+) %d+ %a+ %d+ %d+ ([^\n]+)')
  if not fencing then return nil end
  -- A further attempt or a report has the offset of its replica, whose spread may be removed.
  local offset = offsetOf(owner)
  return fencing .. ' run ' .. owner, offset, offset == 0
end

-- describedOffsets returns the offsets in the fields plan and former, as the keys of a table. It
-- also returns how much earlier, in ms, one of those schedules can have run the tick's period.
local function describedOffsets(plan, former, ours)
  local offsets, lead = {}, 0
  if not plan then return offsets, lead end
  local schedules = 'plan ' .. string.gsub(plan, '\n', ' ') .. '\n' .. (former or '')
  for line in string.gmatch(schedules, '[^\n]+') do
    local offset = 0
    for n, unit in string.gmatch(string.match(line, ', plus (%w+)') or '', '(%d+)([hms])') do
      offset = offset + n * (unit == 'h' and 3600 or unit == 'm' and 60 or 1)
    end
    local at = tick + (offset - ours) * 1000
    local replaced = tonumber(string.match(line, '^%d+ (%d+)') or at)
    if at <= replaced + formerLinger then lead = math.max(lead, tick - at) end
    offsets[string.format('%.0f', offset)] = 'described'
  end
  return offsets, lead
end

-- neverSpread reports whether 0 is the only offset that periodRecord can find, as for most jobs.
local function neverSpread(listed, plan, former)
  return (listed == '' or listed == onlyZero) and not former
    and not string.find(plan or '', ', plus ', 1, true)
end

-- periodRecord returns the newest record that the tick's period has with another offset, and how
-- much earlier, in ms, the period can have run. The descriptions matter only for records that the
-- node has lost, and for those without an offset: all of the stored formats 1 to 4, and those of
-- format 5 whose offset is 0.
local function periodRecord(hash, listed, plan, former, ours)
  if ours == 0 and neverSpread(listed, plan, former) then return false, 0 end
  local offsets, lead = describedOffsets(plan, former, ours)
  for offset in string.gmatch(listed, '%d+') do offsets[offset] = offsets[offset] or 'listed' end
  local found, newest = false, 0
  for text, source in pairs(offsets) do
    local offset = tonumber(text)
    if offset ~= ours then
      local at = tick + (offset - ours) * 1000
      local record, theirs, doubtful = recordAt(hash, at)
      if theirs == offset then lead = math.max(lead, tick - at) end
      if theirs == offset or record and source == 'described' and (doubtful or not theirs) then
        local fencing = tonumber(string.match(record, '^%d+') or 0)
        if fencing > newest then found, newest = record, fencing end
      end
    end
  end
  return found, lead
end

local function claim(lock, hash, owner, proposal)
  local fields = call('HMGET', hash, 'low', 't' .. tick, 'gone', 'plan', 'former', 'offsets')
  -- A request runs whatever its period did, and a checkpoint decides by itself.
  local ours, lead = string.sub(owner, -2) == '.c' and offsetOf(owner), 0
  if ours and not fields[2] then
    -- A hash of stored format 5 has the field gone without offsets. Its records show them.
    local listed = fields[6] or fields[3] and storedOffsets(hash) or ''
    fields[2], lead = periodRecord(hash, listed, fields[4], fields[5], ours)
  end
  local job = string.sub(lock, nameStart)
  local pause, cancel = unpack(call('HMGET', KEYS[4], 'pause 0 ' .. job, 'cancel 0 ' .. job))
  local canceled = cancel and string.match(cancel, '^%d+')
  local recordOwner = leave and fields[2] and string.match(fields[2], '^%d+ %a+ (.+)$')
  local letter, rest
  if early then
    letter, rest = 'e', ''
  elseif recordOwner and recordOwner ~= owner then
    letter, rest = '-', ' 0 ' .. recordOwner
  else
    letter, rest = acquire(lock, hash, owner, proposal,
      canceled and string.format('%.0f', canceled + 1))
  end
  rest = rest .. '\n' .. (fields[1] or '0')
  local gone = fields[3] or goneUpTo(readMark(hash), fields[4])
  if overlap and overlap / 1000 > tonumber(gone) then
    gone = string.format('%.0f', math.floor(overlap / 1000))
  end
  if gone ~= '0' then rest = rest .. ';' .. gone end
  if lead > 0 then rest = rest .. string.format('<%.0f', lead) end
  if pause then
    local version, since, ended = string.match(pause, '^(%d+) %d+ (%d+) (%d+) ')
    if version then rest = rest .. ',' .. version .. ',' .. since .. ',' .. ended end
  end
  if fields[2] then
    rest = rest .. ' ' .. fields[2]
  end
  return letter, rest
end
