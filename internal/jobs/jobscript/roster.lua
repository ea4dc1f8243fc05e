-- roster: lists the replicas that run a Scheduler, and adds or removes the caller. It grants
-- nothing.
--
-- A late copy can list a stopped replica for a while, which only delays its share of the claims.
--
-- KEYS  1 the roster (hash). Each field is a replica's ID. Its value is when the replica last
--         called, in ms by this node's clock, a space, and the summary of its jobs.
-- ARGV  1 the caller's ID  2 the summary of its jobs; '' removes the caller
--       3 how long a replica stays listed, ms
--
-- fields.lua is prepended to this script.
--
-- Reply: "+", and for each other replica a line feed, its ID, a space and its summary.
local call, hash, own, lifetime = redis.call, KEYS[1], ARGV[1], tonumber(ARGV[3])
local maxOthers, maxSize = 1000, 380 -- together below MaxReadReply
if ARGV[2] == '' then
  call('HDEL', hash, own)
  return '+'
end
local time = call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)
call('HSET', hash, own, string.format('%.0f ', now) .. ARGV[2])
call('PEXPIRE', hash, ARGV[3])

local reply = {'+'}
for id, value in fieldsOf(hash) do
  local at, summary = string.match(value, '^(%d+)( .*)$')
  local age = at and now - at -- negative if the node's clock was set back
  if not age or age < 0 or age > lifetime or #id + #value > maxSize or #reply > maxOthers then
    call('HDEL', hash, id)
  elseif id ~= own then
    reply[#reply + 1] = id .. summary
  end
end
return table.concat(reply, '\n')
