-- owed: stores what a replica reports of a job's checkpoint, as JSON (see owed.go). The field owed
-- has an OwedReport, and the newest on any node counts. The field givenup has a GivenUp for each
-- call of Skip.
--
-- A late copy can show an old report. The checkpoint alone decides which ticks run.
--
-- KEYS  1 hash with the fencing counter and the ticks
-- ARGV  1 the field: 'owed' is replaced; 'givenup' gets a new first line, and keeps 8 KiB of lines
--       2 the value or line
--
-- Reply: "+"
--
-- One call can write for many jobs, each with its own key and arguments.
local call, head = redis.call, ''

local function owed(hash, field, value)
  if call('PTTL', hash) <= 0 then return '+', '' end -- a new hash would never expire
  if field == 'givenup' then
    local lines = call('HGET', hash, field) or ''
    if string.find(lines, value, 1, true) then return '+', '' end
    value = string.match(string.sub(value .. '\n' .. lines, 1, 8192), '^.*\n')
  end
  call('HSET', hash, field, value)
  return '+', ''
end
