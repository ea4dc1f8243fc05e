-- swap: replaces the owner token of a lock, if the key has the old token. If two clients resume the
-- same handle, at most one of them finds the old token on a majority.
--
-- A restart from a snapshot can bring the old token back, while a holder that the node has
-- forgotten still works. So a swap is a vote. A node that may not vote only extends the key, so
-- that the handle outlasts the quarantine. The undoing of a swap is no vote: it names no dataset,
-- and is never refused.
--
-- A late copy needs one of its two tokens, and never shortens the key. After a failed Resume it can
-- spoil the handle, but no client holds the new token.
--
-- KEYS  1 lock  2 hash with the fencing counter  3 ql:node
-- ARGV  1 old owner token  2 new owner token  3-9 as in acquire.lua
--
-- Reply: one letter; the head of acquire.lua's reply; then, depending on the letter:
--   +    replaced; the key lives for the TTL, or for its remaining time if that is longer
--   ~ !  only extended, because the node may not vote; see acquire.lua
--   0    the lock is free
--   -    held by another client  PTTL and that client's owner token
--
-- maxttl.lua and node.lua are prepended to this script.
local holder = call('GET', KEYS[1]) or spares and spares.restore(KEYS[1])
if not holder then
  return '0' .. head
end
local left = call('PTTL', KEYS[1])
if holder ~= ARGV[1] and holder ~= ARGV[2] then
  return '-' .. head .. ' ' .. left .. ' ' .. holder
end
if left < tonumber(ARGV[3]) then left = ARGV[3] end
local owner = refusal and holder or ARGV[2]
call('SET', KEYS[1], owner, 'PX', left)
if spares then
  spares.write(KEYS[1], owner, left)
else
  -- The client that detached the lock may keep spares, as after a return to noeviction. Its spare
  -- would bring the old token back after our release, and the handle would work again.
  redis.pcall('HDEL', KEYS[3], 'spare:' .. KEYS[1])
end
if call('PTTL', KEYS[2]) < tonumber(ARGV[6]) then
  call('PEXPIRE', KEYS[2], ARGV[6])
end
return (refusal or '+') .. head
