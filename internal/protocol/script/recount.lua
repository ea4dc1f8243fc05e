-- recount: records a check of a primary that lacks the majority of its servers. After enough checks
-- it lowers the node's number of servers to those that are connected.
--
-- To a primary, a Redis replica that was removed looks like one that was promoted. Only the node's
-- address shows which server is the node. So a check counts if a new connection has reached this
-- server, and it lists no silent Redis replica.
--
-- A late copy names its dataset, and counts only within 30 s of another check. It cannot shorten
-- the wait, but can stand in for its last check.
--
-- The script has four parts: read, classify, write and decide. Start with the last one.
--
-- KEYS  1 ql:node (hash)
-- ARGV  1 the mode; extra and the table server below name the other arguments
--         'check'  record a check that counts
--         'see'    write nothing, only report the wait
--
-- Reply: one letter; the time until the node votes, and until the next phase of the wait, in ms
--   +  the server has the majority
--   ~  the wait is running
--   ?  the next check would start the wait
--   g  the checks had a gap
--   !  the servers were counted for another dataset
local key, mode = KEYS[1], ARGV[1]
local extra = tonumber(ARGV[2]) -- more quarantine for a node with Redis replicas, ms
local server = {
  identity = ARGV[3],           -- of the dataset
  previousID = ARGV[4],         -- as a Redis replica, or in the snapshot that it loaded; or ''
  replicas = tonumber(ARGV[5]), -- connected
  process = ARGV[6],            -- as for admit.lua
}
local connected = 1 + server.replicas -- servers, including this one
local wait, maxGap = 90000000, 30000000 -- us; see advance and hasGap

---- 1. Read ----

local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]

-- admit.lua describes these fields, and readWatch the field watch.
local record = readFields(key, {
  'servers', 'watch', 'process', 'max', 'since', 'from', 'floor', 'kept',
})
local countedFor, servers = string.match(record.servers or '', '^(%w+) (%d+)$')
servers = tonumber(servers or 0)
local complete = countedFor and record.max and record.since and record.from and record.floor

-- readWatch returns the checks of a dataset so far. The field watch has the identity and these
-- three times, in us. Each is 0 if there is none.
local function readWatch(identity)
  local checkedAt, goneAt, quarantinedAt =
    string.match(record.watch or '', '^' .. identity .. ' (%d+) (%d+) (%d+)$')
  return {
    identity = identity,
    checkedAt = tonumber(checkedAt or 0),         -- the last check, or admission with a majority
    goneAt = tonumber(goneAt or 0),               -- the first check without a majority
    quarantinedAt = tonumber(quarantinedAt or 0), -- the start of the quarantine
  }
end

---- 2. Classify ----

-- isCountedPrimary reports whether the servers were counted for this server. A running process gets
-- a new identity when it frees its replication backlog.
local function isCountedPrimary()
  return countedFor == server.identity or record.process == countedFor .. ' ' .. server.process
end

-- isPromotedHalf reports whether this server replaced the counted primary, and has exactly half of
-- the servers. Its old primary then has no majority either. A primary that has loaded a snapshot
-- counts too, because it looks like a Redis replica that restarted and was promoted.
local function isPromotedHalf()
  return countedFor == server.previousID and 2 * connected == servers
end

-- hasGap reports whether the checks were interrupted. Those of the counted primary must continue
-- from its last majority, which admit.lua records, so a gap ends them until the majority is back.
-- That covers a partition, in which an address may lead to both sides: Redis lists a silent replica
-- for repl-timeout, 60 s by default. It also covers a partition that no client saw begin.
local function hasGap(watch)
  return now < watch.checkedAt or now - watch.checkedAt > maxGap
end

-- quarantine returns the length of the node's quarantine, us.
local function quarantine() return (record.max + extra) * 1000 end

-- advance adds this check to the watch. The checks must last for 90 s, which outlasts the move of
-- an address, and then for a quarantine, in case such a move was rolled back. The number of servers
-- falls only after that quarantine, so a Redis replica that returns ends the stop at any time.
--
-- A return restarts the wait only if a client sees it. Say that a Redis replica leaves at 03:00:00,
-- returns for a moment at 03:01:40, and is promoted. This server still votes alone from 03:01:53,
-- until its clients find that the address has left it. Counting returns would not cure that,
-- because a Redis replica can be promoted without returning.
local function advance(watch)
  if watch.goneAt == 0 then watch.goneAt = now end
  -- Since the last check, another server may have had the address for long enough to vote.
  if now - watch.checkedAt >= quarantine() then watch.quarantinedAt = 0 end
  if watch.quarantinedAt == 0 and now >= watch.goneAt + wait then watch.quarantinedAt = now end
  watch.checkedAt = now
end

-- votesAt returns when the node votes again, if the checks continue.
local function votesAt(watch)
  return math.max(watch.goneAt + wait, watch.quarantinedAt) + quarantine()
end

local function millisUntil(at) return math.floor(math.max(at - now, 0) / 1000) + 1 end

local function reply(letter, watch)
  local phaseEnd = watch.quarantinedAt > 0 and votesAt(watch) or watch.goneAt + wait
  return string.format('%s %.0f %.0f', letter, millisUntil(votesAt(watch)), millisUntil(phaseEnd))
end

---- 3. Write ---- Only these two functions write.

local function storeWatch(watch)
  redis.call('HSET', key, 'watch', string.format('%s %.0f %.0f %.0f',
    watch.identity, watch.checkedAt, watch.goneAt, watch.quarantinedAt))
end

-- lowerServers ends the wait. Another server may have been the node meanwhile. So the record
-- becomes that of a new dataset whose quarantine has just ended, which clients of all releases
-- obey: earlier ticks are doubtful, and fencing tokens start above those of the other server.
local function lowerServers()
  redis.call('HSET', key,
    'id', server.identity,
    'servers', server.identity .. ' ' .. connected,
    'since', math.max(record.since, now - record.max * 1000),
    'from', math.max(record.from, now),
    'floor', math.max(record.floor, now),
    'kept', record.kept or record.since,
    'watch', string.format('%s %.0f 0 0', server.identity, now))
end

---- 4. Decide ----

if not complete then return '! 0 0' end
if 2 * connected > servers then return '+ 0 0' end

local watch
if isCountedPrimary() then
  watch = readWatch(countedFor)
  if hasGap(watch) then return 'g 0 0' end
elseif isPromotedHalf() then
  watch = readWatch(server.identity)
  -- It never had a majority from which its checks could continue, so they start again.
  if hasGap(watch) then watch.goneAt, watch.quarantinedAt = 0, 0 end
else
  return '! 0 0'
end

local wasRunning = watch.goneAt > 0
advance(watch)
if mode ~= 'check' then return reply(wasRunning and '~' or '?', watch) end

if now < votesAt(watch) then
  storeWatch(watch)
  return reply('~', watch)
end
lowerServers()
return '+ 0 0'
