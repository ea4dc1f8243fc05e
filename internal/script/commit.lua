-- commit: writes the mark of a tick before it runs, if the claim lock is ours. Once a majority of
-- the nodes has the mark, the tick is ours for good.
--
-- It replaces the mark of another claim if ours has the larger fencing token. The client has made
-- sure before that the other mark cannot be on a majority. Otherwise the mark of a replica that
-- died would keep the tick from ever running (protocol review, T2).
--
-- KEYS  1 claim lock  2 register and marks (hash)
-- ARGV  1 owner token  2 the claim's fencing token  3 the tick's instant, ms; to close several late
--         ticks at once, theirs with spaces between
--       4 state: run, once, try, skip, miss or lost; or the number of an attempt, from 2 on
--       5 Grace, ms  6 the hash's life, ms
--       7 instant, ms: ticks after it that have no mark count as passed over
--
-- Reply: one letter, and what it adds
--   +  written
--   0  nobody has the claim lock
--   -  another has it                          PTTL, and the other's owner token
--   m  there is a mark with a larger token; or the tick has a course that must stay
--
-- A further attempt, or that a tick was lost, is no mark, because the one of who had it first has to
-- stay: see lateRows of internal/tools/model. They are written as the course of the run, see note.lua, with
-- the outcomes try and lost. In place of an error, lost keeps the course of the last attempt.
--
-- One call can commit the ticks of many jobs: it has all keys and arguments of the first job, then
-- for each further job its keys and its arguments 1 and 2. The rest is the same for all.
--
-- The text of drop.lua comes before this one.
local head = ''
local state, life, from = ARGV[4], ARGV[6], ARGV[7]
local again, ticks = tonumber(state), {}
for t in string.gmatch(ARGV[3], '%d+') do ticks[#ticks + 1] = t end

local function isLater(text, fencing)
  return text and tonumber(string.match(text, '^(%d+)')) > tonumber(fencing)
end

-- taken reports whether a tick has something on record that must stay.
local function taken(hash, t, fencing)
  local had = call('HMGET', hash, 't' .. t, 'e' .. t, 'low')
  if state ~= 'lost' and not again then
    return had[2] or isLater(had[1], fencing)
  end
  if not had[2] then -- its end may have been dropped
    return again and not had[1] and tonumber(t) <= tonumber(had[3] or 0)
  end
  local outcome = string.match(had[2], '^%d+ %d+ (%a+)')
  return outcome ~= 'try' and outcome ~= state or isLater(had[2], fencing)
end

local function lastAttempt(hash, t)
  local had = call('HGET', hash, 'e' .. t) or ''
  return string.match(had, '^%d+ %d+ lost [^\n]*\n(.*)$') or had
end

local function commit(lock, hash, owner, fencing)
  local holder = call('GET', lock)
  if not holder then
    return '0', ''
  end
  if holder ~= owner then
    return '-', ' ' .. call('PTTL', lock) .. ' ' .. holder
  end
  for _, t in ipairs(ticks) do
    if taken(hash, t, fencing) then return 'm', '' end
  end
  for _, t in ipairs(ticks) do
    if state == 'lost' then
      call('HSET', hash, 'e' .. t, fencing .. ' 1 lost 0 0 ' .. owner .. '\n' .. lastAttempt(hash, t))
    elseif again then
      call('HSET', hash, 'e' .. t, fencing .. ' ' .. state .. ' try 0 0 ' .. owner .. '\n')
    else
      call('HSET', hash, 't' .. t, fencing .. ' ' .. state .. ' ' .. owner, 'from', from)
    end
  end
  call('PEXPIRE', hash, life)
  drop(hash, call('HGET', hash, 'plan'), ARGV[5])
  return '+', ''
end
