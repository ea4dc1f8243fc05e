-- jobs: returns one page of this node's list of jobs. It writes nothing.
--
-- KEYS  1 the list of jobs (sorted set; see plan.lua)
-- ARGV  1, 2 the cursor: score and name of the previous page's last job; '' for the first page
--       3 the maximum number of jobs, 1000 by default. A page also ends after 256 KiB of names.
--
-- Reply: "+", the node's time as seconds and microseconds, and strings as in ticks.lua: each job's
-- name, and when it was last announced, ms. A final string 'more' means another page may follow.
--
-- The cursor is a position in the set's order, not a rank, because ranks shift between pages. An
-- announcement moves a job to the end, so a job can be listed twice but is never skipped. The
-- script uses only ZRANGE, because the documented ACL rule allows no other read of a sorted set.
local score, name, count = tonumber(ARGV[1]), ARGV[2], tonumber(ARGV[3]) or 1000

-- isAfterCursor compares names by bytes, as the set does. Lua's < would use the server's locale.
local function isAfterCursor(entry)
  local entryScore = tonumber(entry[2])
  if entryScore ~= score then return entryScore > score end
  for i = 1, math.min(#entry[1], #name) do
    local a, b = string.byte(entry[1], i), string.byte(name, i)
    if a ~= b then return a > b end
  end
  return #entry[1] > #name
end

local first, beyond = 0, score and 2 ^ 30 or 0
while first < beyond do
  local middle = math.floor((first + beyond) / 2)
  local entry = redis.call('ZRANGE', KEYS[1], middle, middle, 'WITHSCORES')
  if not entry[1] or isAfterCursor(entry) then beyond = middle else first = middle + 1 end
end

local time = redis.call('TIME')
local page = redis.call('ZRANGE', KEYS[1], first, first + count - 1, 'WITHSCORES')
local reply, bytes = {'+', time[1], time[2]}, 0
for i = 1, #page, 2 do
  local job, seen = page[i], page[i + 1]
  reply[#reply + 1] = #job .. ' ' .. job .. ' ' .. #seen .. ' ' .. seen
  bytes = bytes + #job
  if bytes >= 256 * 1024 or i + 1 == 2 * count then
    reply[#reply + 1] = '4 more'
    break
  end
end
reply = table.concat(reply, ' ')
if #reply > 384 * 1024 then -- MaxReadReply
  return redis.error_reply('ERR the list of jobs has a name that is too long: remove it with ZREM')
end
return reply
