-- spare: keeps a lock through an eviction. On a server that may evict keys, this fragment is
-- prepended to the scripts that use a lock's key, and ql:node follows their keys. On other servers
-- the variable spares is false; see spare.go.
--
-- Suppose that a lock is granted at 03:00:00 for 10 s, and that a full cache evicts its key at
-- 03:00:01. A rival would win at once, while the holder works until its next renewal. So ql:node
-- has a spare of each lock, and a script that misses the key sets it again from the spare. ql:node
-- has no TTL, so the volatile policies keep it. If another policy evicts it, the dataset is new,
-- and has a quarantine.
--
-- These fields of ql:node are stored format 11:
--   spare:<key>  when the key expires, ms; a space; its value, which is a lock's owner token
--   top:<group>  the largest fencing token of all locks of a group; see topField
--   sweep        see sweep.lua, which deletes the spares of locks that have expired
--
-- A top stands in for an evicted fencing counter. There are at most 1,024, however many names are
-- used. A single top would not do: the nodes see concurrent locks in different orders, so most new
-- names would need a second round to agree on their token.
--
-- Releases up to v0.17.0 and redsync neither read nor write these fields. If they or an operator
-- delete a key that has a spare, the name stays taken until the spare expires.
local spares = {node = table.remove(KEYS)}
do
  local call, node = redis.call, spares.node
  local now, lastTTL, lastExpiry

  -- The script can set spares.time to its reply to TIME, which saves a command.
  local function clock()
    if not now then
      local time = spares.time or call('TIME')
      now = time[1] * 1000 + math.floor(time[2] / 1000)
    end
    return now
  end

  -- parse returns the value and the PTTL of a spare, or false if it is missing or has expired.
  local function parse(spare)
    if not spare then return false end
    local expiry, value = string.match(spare, '^(%d+) (.*)$')
    local left = expiry - clock()
    return left >= 0 and value, math.max(left, 1)
  end

  local function format(value, ttl)
    if ttl ~= lastTTL then lastTTL, lastExpiry = ttl, string.format('%.0f ', clock() + ttl) end
    return lastExpiry .. value
  end

  local function topField(lock)
    return 'top:' .. tonumber(string.sub(redis.sha1hex(lock), 1, 3), 16) % 1024
  end

  -- A node at maxmemory must still renew and release its locks. It refuses SET only as a script's
  -- first write, so delete a field that never exists.
  local function setAgain(lock, owner, left)
    call('HDEL', node, '')
    call('SET', lock, owner, 'PX', string.format('%.0f', left))
  end

  -- read returns the value and the PTTL that a key has by its spare, or false.
  function spares.read(key) return parse(call('HGET', node, 'spare:' .. key)) end

  -- write stores the spare of a key that now has this value and TTL, in ms.
  function spares.write(key, value, ttl) call('HSET', node, 'spare:' .. key, format(value, ttl)) end

  function spares.delete(key) call('HDEL', node, 'spare:' .. key) end

  -- restore is for a lock without a key. It sets the key from the spare, and returns the owner
  -- token, or false if the lock is free.
  function spares.restore(lock)
    local owner, left = spares.read(lock)
    if owner then setAgain(lock, owner, left) end
    return owner
  end

  -- beforeGrant restores a lock's key if it was evicted. It returns the lock's top, or false, and
  -- the field of that top.
  function spares.beforeGrant(lock)
    local field = topField(lock)
    local stored = call('HMGET', node, 'spare:' .. lock, field)
    local owner, left = parse(stored[1])
    if owner and call('EXISTS', lock) == 0 then setAgain(lock, owner, left) end
    return stored[2], field
  end

  -- grant is like write, and also stores a top.
  function spares.grant(lock, owner, ttl, field, top)
    call('HSET', node, 'spare:' .. lock, format(owner, ttl), field, top)
  end

  function spares.raiseTop(lock, token)
    local field = topField(lock)
    local top = call('HGET', node, field)
    if not top or tonumber(top) < tonumber(token) then call('HSET', node, field, token) end
  end
end

