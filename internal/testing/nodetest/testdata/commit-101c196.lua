-- commit: writes the mark of a tick before it runs, if the claim lock is ours. Once a majority of
-- the nodes has the mark, the tick is ours for good.
--
-- It replaces the mark of another claim if ours has the larger fencing token. The client has made
-- sure before that the other mark cannot be on a majority. Otherwise the mark of a replica that
-- died would keep the tick from ever running (protocol review, T2).
--
-- KEYS  1 claim lock  2 register and marks (hash)
-- ARGV  1 owner token  2 the claim's fencing token  3 the tick's instant, ms
--       4 state: run or skip  5 Grace, ms  6 the hash's life, ms
--       7 instant, ms: ticks after it that have no mark count as passed over
--
-- Reply: one letter, and what it adds
--   +  written
--   0  nobody has the claim lock
--   -  another has it                          PTTL, and the other's owner token
--   m  there is a mark with a larger token
--
-- One call can commit the ticks of many jobs: it has all keys and arguments of the first job, then
-- for each further job its keys and its arguments 1 and 2. The rest is the same for all.
local call = redis.call
local head = ''
local field, state, life, from = 't' .. ARGV[3], ARGV[4], ARGV[6], ARGV[7]

-- drop removes old marks. It keeps all that are younger than Grace, but at least 8 and at most 512.
-- The fields of a hash have no order, so it has to sort them, and is called only when there are
-- many.
local function drop(hash)
  local at = {}
  for _, name in ipairs(call('HKEYS', hash)) do
    local t = string.match(name, '^t(%d+)$')
    if t then at[#at + 1] = t end
  end
  table.sort(at, function(a, b) return tonumber(a) < tonumber(b) end)
  local clock = call('TIME')
  local old = clock[1] * 1000 - tonumber(ARGV[5])
  local low
  for i = 1, #at - 8 do
    if tonumber(at[i]) < old or #at - i >= 512 then
      call('HDEL', hash, 't' .. at[i])
      low = at[i]
    end
  end
  local before = call('HGET', hash, 'low')
  if low and (not before or tonumber(before) < tonumber(low)) then
    call('HSET', hash, 'low', low)
  end
end

local function commit(lock, hash, owner, fencing)
  local holder = call('GET', lock)
  if not holder then
    return '0', ''
  end
  if holder ~= owner then
    return '-', ' ' .. call('PTTL', lock) .. ' ' .. holder
  end
  local mark = call('HGET', hash, field)
  if mark and tonumber(string.match(mark, '^(%d+)')) > tonumber(fencing) then
    return 'm', ''
  end
  call('HSET', hash, field, fencing .. ' ' .. state .. ' ' .. owner, 'from', from)
  call('PEXPIRE', hash, life)
  if call('HLEN', hash) > 20 then
    drop(hash)
  end
  return '+', ''
end
