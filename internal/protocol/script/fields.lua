-- This fragment is prepended to lists.lua, offsets.lua and roster.lua.
--
-- fieldsOf iterates over the fields and values of a hash. The documented ACL rule does not allow
-- HGETALL, and unpack has a limit, so it reads the values a thousand at a time.
local function fieldsOf(hash)
  local fields, values, i = redis.call('HKEYS', hash), nil, 0
  return function()
    if i == #fields then return nil end
    local at = i % 1000 + 1
    i = i + 1
    if at == 1 then
      values = redis.call('HMGET', hash, unpack(fields, i, math.min(i + 999, #fields)))
    end
    return fields[i], values[at]
  end
end
