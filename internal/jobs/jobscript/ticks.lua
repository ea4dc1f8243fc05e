-- ticks: returns what this node stores about a job and its ticks. It writes nothing.
--
-- KEYS  1 run lock  2 hash with the fencing counter and the ticks  3 ql:node
--       4 hash with the run lock's fencing counter  5 the control hash
-- ARGV  1 how many of the newest ticks to return
--       2 which other ticks to return: their scheduled times in ms, separated by spaces; or 'open'
--         for all unfinished ticks; or 'results' for those, the job's lastResults and held ticks;
--         or 'brief', which is like 'results', but shortens the usual ticks (see brief.lua)
--       3 the job's name
--
-- Reply: "+", the node's time as seconds and microseconds, and then strings. A string can contain
-- any bytes, so a space, its length and another space precede it. A missing value is ''. In order:
--   - up to when records may be missing, us: the start of the node's dataset, the overlap after a
--     failover (see admit.lua) or an eviction, whichever is latest;
--   - the owner token of the run lock;
--   - the fields plan, low and started of the hash;
--   - the fencing token of the run lock;
--   - if the run lock is held: 'lock', its PTTL and '';
--   - if the job has a pause or cancel record: 'control' and the values of both (see control.lua);
--   - if the job has a drop record: 'drop', its value and '';
--   - if a conflict of schedules is in force: 'conflict', that field (see conflict.lua) and '';
--   - if the hash has the field zones: 'zones', that field (see plan.lua) and '';
--   - if the hash has the field owed or givenup: 'owed' and both fields (see owed.lua);
--   - if the job's row is deleted or invalid: 'stopped', '' and '' (see former.lua);
--   - if ticks wait for a catch-up run: 'waiting', that field (see waiting.lua) and '';
--   - if the job has former schedules, or the node has restarted with data: 'past', the field former
--     (see former.lua), and how far back the node's data of the job goes, us;
--   - with 'results', if ticks that did not succeed were pruned or are left out: 'pruned', their
--     counts (see pruned.lua) and '';
--   - for each stored tick: its scheduled time in ms, its tick record and its run result. If the
--     tick has the field r<time> (see retry.lua), 'retry', that field and '' follow.
--
-- One call can read many jobs. Keys 1, 2 and 4 of each further job follow the keys. Argument 4 is
-- then a budget, and the names of the further jobs follow it. In the reply, 'next', '' and ''
-- precede the strings of each further job. The reply ends early, and the client asks again for the
-- rest:
--   - once the hashes that were read have as many fields as the budget, to bound the call's work;
--   - before a job that does not fit into the reply, or whose keys cause an error.
local call = redis.call
local nodeHash, controlHash = KEYS[3], KEYS[5]
local wanted, others, budget = tonumber(ARGV[1]), ARGV[2], tonumber(ARGV[4] or 0)
local time = call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)
local since, kept, evicts, overlap =
  unpack(call('HMGET', nodeHash, 'since', 'kept', 'evicts', 'overlap'))
if since and overlap then -- a time in the future would look like a clock that was set back
  since = string.format('%.0f', math.max(tonumber(since), math.min(tonumber(overlap), now * 1000)))
end
local brief = others == 'brief'
local forStatus = brief or others == 'results'
local open = others == 'open' or forStatus
local maxReply = 384 * 1024 -- MaxReadReply
local ticksPerCall = 128 -- unpack has a limit
local fieldsRead = 0

-- readTicks returns the fields t, e and r of each tick, by scheduled time. One command reads many
-- ticks, because some providers bill each command.
local function readTicks(hash, times)
  local ticks = {}
  for done = 0, #times - 1, ticksPerCall do
    local count, fields = math.min(ticksPerCall, #times - done), {}
    for i = 1, count do
      local t = times[done + i]
      fields[3 * i - 2] = 't' .. t
      fields[3 * i - 1] = 'e' .. t
      fields[3 * i] = 'r' .. t
    end
    local values = call('HMGET', hash, unpack(fields))
    for i = 1, count do
      ticks[times[done + i]] = {values[3 * i - 2], values[3 * i - 1], values[3 * i]}
    end
  end
  return ticks
end

-- selectTicks returns the scheduled times of the requested ticks, and their fields as readTicks
-- does. With 'results' it also returns the field pruned, including the ticks that it leaves out.
local function selectTicks(hash, hold, pruned)
  local at, fields = {}, wanted > 0 and call('HKEYS', hash) or {}
  fieldsRead = fieldsRead + #fields
  for _, name in ipairs(fields) do
    local t = string.match(name, '^[te](%d+)$')
    if t and not at[t] then
      at[t] = tonumber(t)
      at[#at + 1] = t
    end
  end
  table.sort(at, function(a, b) return at[a] > at[b] end)
  local ticks = open and readTicks(hash, at) -- the choice then depends on their fields
  local results = forStatus and #at > wanted and lastResults(hash, at, 1, 1) or {}
  local first, last = heldTicks(forStatus and hold, now)
  local failures, previous = {}, nil
  for i = #at, wanted + 1, -1 do
    local t = at[i]
    local stored = open and ticks[t]
    local held = first and first <= at[t] and at[t] <= last
    if not (results[t] or held or open and isOpen(hash, t, stored)) then
      local failure = forStatus and failureOf(t, stored, previous)
      if failure then table.insert(failures, 1, failure) end
      at[t] = nil
      table.remove(at, i)
    end
    previous = t
  end
  for t in string.gmatch(others, '%d+') do
    if not at[t] then at[#at + 1] = t end
  end
  if #failures > 0 then pruned = addFailures(pruned, failures) end
  return at, ticks or readTicks(hash, at), forStatus and pruned
end

-- addTicks passes the strings of the stored ticks among times to add.
local function addTicks(times, ticks, add)
  local i = 1
  while i <= #times do
    if brief then i = addBrief(times, i, ticks, add) end
    if i > #times then return end
    local tick = ticks[times[i]] or {}
    local record, result, retry = tick[1], tick[2], tick[3]
    if record or result then
      add(times[i])
      add(record)
      add(result)
      if retry then
        add('retry')
        add(retry)
        add('')
      end
    end
    i = i + 1
  end
end

-- readJob returns the strings of one job.
local function readJob(runLock, hash, counter, name)
  local texts = {}
  local function add(text)
    texts[#texts + 1] = #(text or '')
    texts[#texts + 1] = text or ''
  end
  local plan, low, started, conflict, zones, waiting, gone,
    former, hold, storedPruned, owed, givenUp, first = unpack(call('HMGET', hash,
    'plan', 'low', 'started', 'conflict', 'zones', 'waiting', 'gone',
    'former', 'hold', 'pruned', 'owed', 'givenup', 'first'))
  if since and not gone then gone = goneUpTo(readMark(hash), plan) end
  add(since and gone * 1000 > tonumber(since) and gone .. '000' or since)
  local holder = call('GET', runLock)
  local left = holder and call('PTTL', runLock)
  if spares and not holder then holder, left = spares.read(runLock) end
  add(holder)
  add(plan)
  add(low)
  add(started)
  add(call('HGET', counter, 'token'))
  if holder then
    add('lock')
    add(string.format('%.0f', left))
    add('')
  end
  local pause, cancel, drop =
    unpack(call('HMGET', controlHash, 'pause 0 ' .. name, 'cancel 0 ' .. name, 'drop 0 ' .. name))
  if pause or cancel then
    add('control')
    add(pause)
    add(cancel)
  end
  if drop then
    add('drop')
    add(drop)
    add('')
  end
  if conflict and now < tonumber(string.match(conflict, '^%d+') or '0') then
    add('conflict')
    add(conflict)
    add('')
  end
  if zones then
    add('zones')
    add(zones)
    add('')
  end
  if owed or givenUp then
    add('owed')
    add(owed)
    add(givenUp)
  end
  if first == 'stopped' then
    add('stopped')
    add('')
    add('')
  end
  if waiting then
    add('waiting')
    add(waiting)
    add('')
  end
  if former or since and kept then
    add('past')
    add(former)
    add(since and kept
      and string.format('%.0f', math.max(tonumber(kept), tonumber(evicts or 0), gone * 1000)))
  end
  local selected, ticks, pruned = selectTicks(hash, hold, storedPruned)
  if pruned then
    add('pruned')
    add(pruned)
    add('')
  end
  addTicks(selected, ticks, add)
  return table.concat(texts, ' ')
end

local firstJob = readJob(KEYS[1], KEYS[2], KEYS[4], ARGV[3])
local reply = {'+ ' .. time[1] .. ' ' .. time[2] .. ' ' .. firstJob}
local size, separator = #reply[1], ' 4 next 0  0  '
if size > maxReply then
  return redis.error_reply('ERR the record of the job is too large: delete its key')
end
for i = 1, #ARGV - 4 do
  if fieldsRead >= budget then break end
  local ok, text = pcall(readJob, KEYS[3 * i + 3], KEYS[3 * i + 4], KEYS[3 * i + 5], ARGV[4 + i])
  if not ok then break end
  size = size + #separator + #text
  if size > maxReply then break end
  reply[i + 1] = text
end
return table.concat(reply, separator)
