-- elections: adds an election to this node's list, which jobs.lua reads. It grants nothing, so it
-- ignores a write that the node refuses.
--
-- A late copy only keeps an election listed for longer.
--
-- KEYS  1 the list of elections (sorted set), scored by when each was last announced, ms
-- ARGV  1 the name of the election  2 how long an election stays listed, ms
--
-- Each call adds at most one name and removes up to 100 stale ones, so the list stays bounded.
--
-- Reply: "+".
local time = redis.call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)
redis.pcall('ZADD', KEYS[1], string.format('%.0f', now), ARGV[1])
redis.pcall('PEXPIRE', KEYS[1], ARGV[2])
for _ = 1, 100 do
  local oldest = redis.pcall('ZRANGE', KEYS[1], 0, 0, 'WITHSCORES')
  if not oldest or not oldest[2] or tonumber(oldest[2]) >= now - tonumber(ARGV[2]) then break end
  redis.pcall('ZREM', KEYS[1], oldest[1])
end
return '+'
