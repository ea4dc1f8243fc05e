-- findkeys: reports which of the given keys exist. It writes nothing.
--
-- KEYS  1 to 4 the keys
--
-- Reply: "+", and for each key the digit 1 if it exists, or 0.
local reply = '+'
for _, key in ipairs(KEYS) do
  reply = reply .. redis.call('EXISTS', key)
end
return reply
