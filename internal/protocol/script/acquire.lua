-- acquire: takes the lock on this node, if the node may vote and the lock is free.
-- A holder also sends it to repair a key that is missing on this node. The same rules apply.
--
-- A late copy never shortens a key or lowers the counter. If the name is free, it blocks the name
-- for one TTL, and Resume counts that key even for a used or expired handle.
--
-- The lock is a plain string with the owner token, set with SET NX PX as redsync does. The field
-- token of the hash is the fencing counter: the largest fencing token that this node has seen.
-- If the server may evict keys, both have a stand-in: a spare and a top; see spare.lua.
--
-- KEYS  1 lock  2 hash with the fencing counter  3 ql:node
-- ARGV  1 owner token  2 proposed fencing token  3 TTL, ms
--       4 how far the proposed token may be ahead of this node's clock, us
--       5 how far the token floor is behind this node's clock, us  6 TTL of the hash, ms
--       7 the expected identity of the node's dataset; '' if the restart guard is off
--       8 the client's MaxTTL, ms  9 the largest MaxTTL that it has seen on any node, ms
--
-- Reply: one letter; the node's time as seconds and microseconds; the fields since, from and max of
-- ql:node (0 0 0 if the guard is off, and after !); then, depending on the letter:
--   +  granted                 the fencing counter, unless it equals the proposed token
--   =  the key was ours        the same
--   -  held by another client  PTTL and that client's owner token
--   ~  not voting yet          nothing; the node's dataset is too new
--   !  unexpected dataset      nothing; ql:node is missing or has another identity: send admit.lua
--
-- maxttl.lua and node.lua are prepended to this script; node.lua defines refusal, floor and
-- ceiling. One call can take many locks: it has all keys and arguments of the first lock, then keys
-- 1-2 and arguments 1-2 of each further one.
local ttl = ARGV[3]
if spares then spares.time = time end

-- least, which may be nil, replaces a smaller proposed token.
local function acquire(lock, hash, owner, proposal, least)
  if refusal then return refusal, '' end
  local letter = '+'
  local life = ttl
  local counter, top, topField
  if spares then top, topField = spares.beforeGrant(lock) end
  if not call('SET', lock, owner, 'NX', 'PX', ttl) then
    local holder = call('GET', lock)
    local left = call('PTTL', lock)
    if holder ~= owner then
      return '-', ' ' .. left .. ' ' .. holder
    end
    -- The key is already ours: a reply was lost, or the request arrived twice. Leave the counter
    -- unchanged, so that both replies have the same token. Never shorten the key's TTL.
    if left < tonumber(ttl) then
      call('PEXPIRE', lock, ttl)
      if spares then spares.write(lock, owner, ttl) end
    else
      life = left
    end
    counter = call('HGET', hash, 'token')
    if counter then
      if counter == proposal then
        return '=', ''
      end
      return '=', ' ' .. counter
    end
    letter = '='
  end

  -- A new grant raises the counter, to the proposed token if that is larger. The proposal is
  -- clamped to a range. It must not be far ahead of this node's clock, or a client with a wrong
  -- clock could raise tokens so far that a node that lost its counter could not issue a larger one.
  -- It must not be below the floor, which exceeds all tokens of a counter that is gone.
  local token = proposal
  if least and exceeds(least, token) then token = least end
  local number = token + 0
  if number > ceiling or number < floor then
    token = string.format('%.0f', math.max(math.min(number, ceiling), floor))
  end
  counter = call('HGET', hash, 'token')
  -- A top never expires. One that is over an hour too large came from a wrong clock, and would keep
  -- the tokens of many names ahead; admit.lua treats the floor likewise.
  if top and top - 2 * ARGV[5] > math.max(floor, ceiling) then top = false end
  local previous = counter or top
  if previous and not exceeds(token, previous) then
    token = string.format('%.0f', previous + 1)
  end
  call('HSET', hash, 'token', token)
  if spares then
    spares.grant(lock, owner, life, topField, top and exceeds(top, token) and top or token)
  end
  -- Renewing the hash's TTL on every grant would cost too much. It is renewed only when a digit
  -- before the last ten changes, and the TTL includes the time that this can take. The TTL is never
  -- shortened, because the hash can hold tick records, which live longer. Only the hash of a
  -- reserved name can exist without a counter.
  local isNew = not counter and not string.find(hash, 'ql:h:ql:', 1, true)
  if isNew or (not counter or string.sub(counter, 1, -11) ~= string.sub(token, 1, -11))
    and call('PTTL', hash) < tonumber(ARGV[6]) then
    call('PEXPIRE', hash, ARGV[6])
  end
  if token == proposal then
    return letter, ''
  end
  return letter, ' ' .. token
end
