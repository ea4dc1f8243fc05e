-- open: reports whether a tick was taken by a replica that notes ends, and has no end on record.
-- This text comes before drop.lua and ticks.lua.
local function isOpen(hash, t)
  local had = redis.call('HMGET', hash, 't' .. t, 'e' .. t)
  if had[2] then return string.find(had[2], '^%d+ %d+ try ') end
  return string.find(had[1], '^%d+ once ') or string.find(had[1], '^%d+ try ')
end

-- lastResults returns the set of ticks that show whether a job is healthy: its newest success, and
-- the three newest failures after that. at[newest], at[newest + step], ... are all ticks.
local function lastResults(hash, at, newest, step)
  local results, failures = {}, 0
  for i = newest, newest + step * (#at - 1), step do
    local had = redis.call('HMGET', hash, 't' .. at[i], 'e' .. at[i])
    local outcome = string.match(had[2] or '', '^%d+ %d+ (%a+) ')
    if outcome == 'ok' or outcome == 'end' then
      results[at[i]] = true
      break
    end
    local missed = not had[2] and string.find(had[1] or '', '^%d+ miss ')
    if failures < 3 and (outcome == 'fail' or outcome == 'lost' or missed) then
      results[at[i]], failures = true, failures + 1
    end
  end
  return results
end
