-- peek: returns the least that shows whether ticks are taken or closed. It writes nothing.
--
-- KEYS  for each tick: the hash with its job's ticks, and its job's run lock
-- ARGV  1 'locks' to read the run locks too, or ''; then the scheduled time of each tick, ms
--
-- Reply: "+", and for each tick two strings as in ticks.lua. The first is 'e' and the run result;
-- or else 't' and the tick record; or else ''. After a tick record, the second is the run lock's
-- PTTL, a space and its owner token, if the lock was read and is held. Otherwise it is ''.
-- A key of the wrong type counts as missing, so that it does not fail the other ticks.
local try, locks = redis.pcall, ARGV[1] == 'locks'
local maxText = 700 -- two for each of MaxPeeks ticks are below MaxReadReply
local reply = {'+'}

local function counted(text)
  if #text > maxText then text = string.sub(text, 1, maxText) end
  return #text .. ' ' .. text
end

for i = 1, #ARGV - 1 do
  local at, lock = ARGV[i + 1], KEYS[2 * i]
  local stored = try('HMGET', KEYS[2 * i - 1], 'e' .. at, 't' .. at) or {}
  local first, second = '0 ', '0 '
  if stored[1] then
    first = counted('e' .. stored[1])
  elseif stored[2] then
    first = counted('t' .. stored[2])
    local holder = locks and try('GET', lock)
    if type(holder) == 'string' then
      second = counted(string.format('%.0f ', redis.call('PTTL', lock)) .. holder)
    end
  end
  reply[2 * i], reply[2 * i + 1] = first, second
end
return table.concat(reply, ' ')
