-- confirm: checks at a tick that a leader's lease is still ours, and stores the time of the tick.
-- A new leader is refused while its clock is too close to the previous leader's last tick, because
-- the previous leader may have run the same tick.
--
-- An unbound Locker does the same with a run lock. The hash gets these fields, with times in ms:
--   mark   the time of the last tick, capped at this node's clock
--   by     the owner token of its leader
--   asked  the latest such time by a leader's own clock; readers ignore it if it is before mark
--   prior  the mark of the leader before by
--
-- KEYS  1 lease  2 hash with the fencing counter and the last tick
-- ARGV  1 owner token  2 the leader's clock, ms
--       3 the minimum distance from another leader's last tick, ms  4 TTL of the hash, ms
--
-- Reply: one letter; the node's time as seconds and microseconds; then, depending on the letter:
--   +  confirmed
--   0  the lease is free
--   -  held by another client                   PTTL and that client's owner token
--   m  too close to another leader's last tick  the missing distance, ms
local time = redis.call('TIME')
local head = ' ' .. time[1] .. ' ' .. time[2]
local holder = redis.call('GET', KEYS[1])
if not holder then
  return '0' .. head
end
if holder ~= ARGV[1] then
  return '-' .. head .. ' ' .. redis.call('PTTL', KEYS[1]) .. ' ' .. holder
end
-- A leader whose clock is ahead must not store a time in the future. The next leaders would be
-- refused until then.
local now = time[1] * 1000 + math.floor(time[2] / 1000)
local tickTime = math.min(tonumber(ARGV[2]), now)
local last = redis.call('HMGET', KEYS[2], 'mark', 'by', 'asked', 'prior')
-- prior keeps the previous leader's mark, because a leader's ticks can arrive out of order after a
-- stall. They are not capped here, so that a step of this node's clock cannot stop the leader.
local prior, compared = last[1], tickTime
if last[2] == ARGV[1] then
  prior, compared = last[4], tonumber(ARGV[2])
end
if prior and prior ~= '0' then
  local missing = tonumber(prior) + tonumber(ARGV[3]) - compared
  if missing >= 0 then
    return 'm' .. head .. ' ' .. missing
  end
end
-- asked is the latest reading of any leader's own clock, so no tick after it has run. A reading that
-- is more than an hour ahead lasts only until the next tick.
local asked, stored = tonumber(ARGV[2]), tonumber(last[3] or '0')
if stored > asked and stored < now + 3600000 then
  asked = stored
end
local mark = tonumber(last[1] or '0')
if last[2] ~= ARGV[1] or mark < tickTime or asked ~= stored then
  redis.call('HSET', KEYS[2], 'mark', math.max(mark, tickTime), 'by', ARGV[1], 'asked', asked,
    'prior', prior or '0')
end
redis.call('PEXPIRE', KEYS[2], ARGV[4])
return '+' .. head
