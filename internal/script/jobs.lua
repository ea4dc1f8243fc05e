-- jobs: returns one page of the jobs that this node knows. It changes nothing.
--
-- KEYS  1 all jobs (sorted set; see note.lua)
-- ARGV  1, 2 the cursor: score and name of the last job of the previous page; '': the first page
--       3 how many jobs at most; without it 1000. A page also ends after 256 KiB of names
--
-- Reply: "+", then the node's time, as sec and usec, and then texts as in ticks.lua: each job's
-- name, and when it was last announced, ms. A last text 'more' says that another page may follow.
--
-- The cursor is a place in the set's order, not a rank, because ranks shift between pages. An
-- announcement moves a job to the end, so a job can be listed twice but is never skipped. The
-- script uses ZRANGE alone, because the documented ACL rule allows no other read of a sorted set.
local score, name, count = tonumber(ARGV[1]), ARGV[2], tonumber(ARGV[3]) or 1000

-- isAfterCursor compares names by bytes, as the set does. Lua's < would use the server's locale.
local function isAfterCursor(entry)
  local its = tonumber(entry[2])
  if its ~= score then return its > score end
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
