-- ticks: returns what this node stores about a job and its ticks. It writes nothing.
--
-- KEYS  1 run lock  2 hash with the fencing counter and the ticks  3 ql:node
--       4 hash with the run lock's fencing counter  5 the control hash
-- ARGV  1 how many of the newest ticks to return
--       2 which other ticks to return: their scheduled times in ms, separated by spaces; or 'open'
--         for all unfinished ticks; or 'results' for those and the job's lastResults
--       3 the job's name
--
-- Reply: "+", the node's time as seconds and microseconds, and then strings. A string can contain
-- any bytes, so a space, its length and another space precede it. A missing value is ''. In order:
--   - when the node's dataset began, us;
--   - the owner token of the run lock;
--   - the fields plan, low and started of the hash;
--   - the fencing token of the run lock;
--   - if the run lock is held: 'lock', its PTTL and '';
--   - if the job has a pause or cancel record: 'control' and the values of both (see control.lua);
--   - if a conflict of schedules is in force: 'conflict', that field (see conflict.lua) and '';
--   - for each stored tick: its scheduled time in ms, its tick record and its run result.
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
local holder = call('GET', KEYS[1])
add(holder)
local job = call('HMGET', KEYS[2], 'plan', 'low', 'started', 'conflict')
add(job[1])
add(job[2])
add(job[3])
add(call('HGET', KEYS[4], 'token'))
if holder then
  add('lock')
  add(string.format('%.0f', call('PTTL', KEYS[1])))
  add('')
end
local control = call('HMGET', KEYS[5], 'pause 0 ' .. ARGV[3], 'cancel 0 ' .. ARGV[3])
if control[1] or control[2] then
  add('control')
  add(control[1])
  add(control[2])
end
local now = time[1] * 1000 + math.floor(time[2] / 1000)
if job[4] and now < tonumber(string.match(job[4], '^%d+') or '0') then
  add('conflict')
  add(job[4])
  add('')
end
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
