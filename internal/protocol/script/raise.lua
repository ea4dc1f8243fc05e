-- raise: raises the fencing counter to the holder's fencing token, if the key is the holder's.
-- It is sent when the nodes answered an acquire with different tokens.
--
-- A late copy is harmless: it needs our key, and never lowers the counter.
--
-- KEYS  1 lock  2 hash with the fencing counter
-- ARGV  1 owner token  2 fencing token  3 TTL of the hash, ms
--
-- Reply: one letter; then, depending on the letter:
--   +  the counter is now at least the token
--   0  the lock is free
--   -  held by another client  PTTL and that client's owner token
local holder = redis.call('GET', KEYS[1]) or spares and spares.restore(KEYS[1])
if not holder then
  return '0'
end
if holder ~= ARGV[1] then
  return '- ' .. redis.call('PTTL', KEYS[1]) .. ' ' .. holder
end
local counter = redis.call('HGET', KEYS[2], 'token')
if not counter or tonumber(counter) < tonumber(ARGV[2]) then
  redis.call('HSET', KEYS[2], 'token', ARGV[2])
end
if spares then spares.raiseTop(KEYS[1], ARGV[2]) end
-- Never shorten the TTL: the hash can also hold a job's tick records, which live longer.
if redis.call('PTTL', KEYS[2]) < tonumber(ARGV[3]) then
  redis.call('PEXPIRE', KEYS[2], ARGV[3])
end
return '+'
