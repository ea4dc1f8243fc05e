-- waiting: stores in the field waiting which ticks of a job wait for a catch-up run, or for the
-- previous run.
--
-- A late copy can show an old list. A start still needs a claim and a commit.
--
-- KEYS  1 hash with the fencing counter and the ticks
-- ARGV  1 the ticks' scheduled times, ms, separated by spaces (see WaitsForRun in package script);
--         '' deletes the field
--
-- Reply: "+"
--
-- One call can write for many jobs, each with its own key and argument.
local call, head = redis.call, ''

local function waiting(hash, ticks)
  if ticks == '' then
    call('HDEL', hash, 'waiting')
  elseif call('PTTL', hash) > 0 then -- a new hash would never expire
    call('HSET', hash, 'waiting', ticks)
  end
  return '+', ''
end
