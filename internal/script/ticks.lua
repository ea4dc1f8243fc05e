-- ticks: says what this node knows of a job and its ticks. It changes nothing.
--
-- KEYS  1 run lock  2 register and marks (hash)  3 node (hash)  4 register of the run lock (hash)
-- ARGV  1 how many ticks, the newest on record  2 instants of further ticks, ms, spaces between;
--       or 'open': all further ticks whose runs have no end on record; or 'results': those,
--       and the job's lastResults
--
-- Reply: "+", then the node's time, as sec and usec, and then texts. They can have any bytes, so
-- each stands behind a space, its length and another space:
--   since when the node has its memory, us; the owner token of the run lock; plan, low and started
--   of the hash; the fencing token of the run lock. Then for each tick that is on record: its
--   instant, ms, its mark and its course.
--   What there is not is ''.
local call = redis.call
local time = call('TIME')
local wanted, at = tonumber(ARGV[1]), {}
for _, name in ipairs(wanted > 0 and call('HKEYS', KEYS[2]) or {}) do
  local t = string.match(name, '^[te](%d+)$')
  if t and not at[t] then
    at[t] = tonumber(t)
    at[#at + 1] = t
  end
end
table.sort(at, function(a, b) return at[a] > at[b] end)
local open = ARGV[2] == 'open' or ARGV[2] == 'results'
local results = ARGV[2] == 'results' and #at > wanted and lastResults(KEYS[2], at, 1, 1) or {}
for i = #at, wanted + 1, -1 do
  if not (results[at[i]] or open and isOpen(KEYS[2], at[i])) then
    at[at[i]] = nil
    table.remove(at, i)
  end
end
for t in string.gmatch(ARGV[2], '%d+') do
  if not at[t] then at[#at + 1] = t end
end

local reply = {'+', time[1], time[2]}
local function add(text)
  reply[#reply + 1] = #(text or '')
  reply[#reply + 1] = text or ''
end
add(call('HGET', KEYS[3], 'since'))
add(call('GET', KEYS[1]))
local job = call('HMGET', KEYS[2], 'plan', 'low', 'started')
add(job[1])
add(job[2])
add(job[3])
add(call('HGET', KEYS[4], 'token'))
for _, t in ipairs(at) do
  local tick = call('HMGET', KEYS[2], 't' .. t, 'e' .. t)
  if tick[1] or tick[2] then
    add(t)
    add(tick[1])
    add(tick[2])
  end
end
reply = table.concat(reply, ' ')
if #reply > 384 * 1024 then -- MaxReadReply
  return redis.error_reply('ERR the record of the job is too large: delete its key')
end
return reply
