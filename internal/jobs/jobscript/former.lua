-- former: remembers the former schedules of a job, so that a new schedule keeps the ticks that it
-- shares with them. This fragment is prepended to announce.lua, after conflict.lua.
--
-- It uses two fields of the job's hash. Times are in ms.
--   first   the ticks of the stored schedule count only after this time, as from a row's Since; or
--           'stopped' if the row is deleted or invalid
--   former  a line for each former schedule, newest first: the time after which its ticks count,
--           when it was replaced, and its description
local maxFormer = 8 -- MaxFormer

-- noteStop records that no tick so far counts for a later schedule. The offsets still matter.
-- It returns the new value of former.
local function noteStop(hash, former)
  redis.call('HSET', hash, 'first', 'stopped')
  if former then
    former = string.gsub(former, '%d+ (%d+) ([^\n]*)', '%1 %1 %2')
    redis.call('HSET', hash, 'former', former)
  end
  return former
end

-- noteFormer records that a schedule, stored at the time since, is being replaced.
local function noteFormer(hash, former, now, description, since, first)
  local lines = {''}
  description = string.gsub(description, '\n', ' ')
  since = math.max(since, first)
  for line, from, to, text in string.gmatch(former or '', '((%d+) (%d+) ([^\n]*))') do
    from, to = tonumber(from), tonumber(to)
    if text == description and first <= from and from < to and since - to < minOverlap then
      since = math.min(since, from) -- during a deploy, two schedules keep replacing each other
    elseif #lines < maxFormer then
      lines[#lines + 1] = line
    end
  end
  lines[1] = string.format('%.0f %.0f ', since, now) .. description
  redis.call('HSET', hash, 'former', table.concat(lines, '\n'))
end
