-- unrecorded: adds ticks to the field pruned that were closed without a record, because there were
-- more than a history holds. The field unrecorded has the last such tick, so that a repeated call
-- counts nothing.
--
-- A late copy counts nothing either, because that field never falls.
--
-- KEYS  1 hash with the fencing counter and the ticks
-- ARGV  1 a line of that field  2 the time from its last tick to the next, ms
--
-- Reply: "+"
--
-- pruned.lua is prepended to this script. One call can write for many jobs, each with its own key
-- and arguments.
local call, head = redis.call, ''

local function unrecorded(hash, line, interval)
  local new, stored = parseSpans(line)[1], call('HMGET', hash, 'pruned', 'unrecorded')
  local exists = call('PTTL', hash) > 0 -- a new hash would never expire
  if exists and new.last > tonumber(stored[2] or 0) then
    local spans = parseSpans(stored[1])
    addSpan(spans, new, tonumber(interval))
    call('HSET', hash, 'pruned', formatSpans(spans), 'unrecorded', string.format('%.0f', new.last))
  end
  return '+', ''
end
