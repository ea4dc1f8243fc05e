-- This fragment is prepended to admit.lua, announce.lua and recount.lua. Scripts that run for each
-- lock or tick do without it, because its table costs time.
--
-- readFields returns fields of a hash by name. A missing field is false.
local function readFields(hash, names)
  local values, fields = redis.call('HMGET', hash, unpack(names)), {}
  for i, name in ipairs(names) do fields[name] = values[i] end
  return fields
end

