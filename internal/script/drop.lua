-- drop: removes old ticks from a job's hash, marks and courses. It keeps all that are younger than
-- Grace, but at least as many as the job's plan says (without a plan 8) and at most 512. Four more
-- can stay: the newest ticks before them whose runs have no end on record, because they may still be
-- under way, or wait for another attempt. If the job has a plan, its lastResults stay too, so that
-- skipped or unfinished ticks cannot hide how its runs end.
--
-- The fields of a hash have no order, so it has to sort them. It does so only when there are many.
-- This text comes before commit.lua and note.lua.
local call = redis.call

local function drop(hash, plan, grace)
  local least, many = 8, 20
  if plan then
    least = tonumber(string.match(plan, '^%d+ (%d+)'))
    many = 2 * least + 16
  end
  if call('HLEN', hash) <= many then return end
  local at, seen = {}, {}
  for _, name in ipairs(call('HKEYS', hash)) do
    local t = string.match(name, '^[te](%d+)$')
    if t and not seen[t] then
      seen[t] = true
      at[#at + 1] = t
    end
  end
  table.sort(at, function(a, b) return tonumber(a) < tonumber(b) end)
  local clock = call('TIME')
  local old, low, open = clock[1] * 1000 - tonumber(grace), nil, 0
  local results = plan and lastResults(hash, at, #at, -1) or {}
  for i = #at - least, 1, -1 do
    local t = at[i]
    if not results[t] and (tonumber(t) < old or #at - i >= 512) then
      if open < 4 and isOpen(hash, t) then
        open = open + 1
      else
        call('HDEL', hash, 't' .. t, 'e' .. t)
        low = low or t
      end
    end
  end
  local before = call('HGET', hash, 'low')
  if low and (not before or tonumber(before) < tonumber(low)) then
    call('HSET', hash, 'low', low)
  end
end
