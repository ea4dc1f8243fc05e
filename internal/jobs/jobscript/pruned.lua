-- pruned: counts the ticks that leave a job's history while they are missed, lost or failed. No
-- claim depends on the counts. This fragment is prepended to the scripts that write or read them.
--
-- An incident outlives the history of a frequent job. Keeping its records instead would slow down
-- every commit just after an outage.
--
-- The field pruned has a line for each span of such ticks, in the order of their creation: miss,
-- lost or fail; the count; the first and the last scheduled time, ms; and the cause. That is the
-- number of a ledger.Cause, or the first line of an error, or empty.
--
-- A full list ends with the line 'since:MISS,LOST,FAIL'. It has a time for each kind, ms, from
-- which no span of that kind was displaced. A stored list may lack that line.
local maxSpans, spanGap = 8, 600000

-- firstToEnd returns the index of the span that ends first.
local function firstToEnd(spans)
  local first = 1
  for i, s in ipairs(spans) do
    if s.last < spans[first].last then first = i end
  end
  return first
end

-- parseSince returns the times of the last line by kind. A full list without that line may have
-- lost any span that ended before its own.
local function parseSince(text, spans)
  local miss, lost, fail = string.match(text or '', '\nsince:(%d+),(%d+),(%d+)$')
  if miss then return {miss = tonumber(miss), lost = tonumber(lost), fail = tonumber(fail)} end
  local since = #spans >= maxSpans and spans[firstToEnd(spans)].last or 0
  return {miss = since, lost = since, fail = since}
end

local function parseSpans(text)
  local spans, line = {}, '(%a+) (%d+) (%d+) (%d+) ([^\n]*)'
  for kind, n, first, last, cause in string.gmatch(text or '', line) do
    spans[#spans + 1] = {kind = kind, n = tonumber(n), first = tonumber(first),
      last = tonumber(last), cause = cause}
  end
  spans.since = parseSince(text, spans)
  return spans
end

local function formatSpans(spans)
  local lines = {}
  for i, s in ipairs(spans) do
    lines[i] = s.kind .. string.format(' %.0f %.0f %.0f ', s.n, s.first, s.last) .. s.cause
  end
  if #spans >= maxSpans then
    local since = spans.since
    lines[#lines + 1] = string.format('since:%.0f,%.0f,%.0f', since.miss, since.lost, since.fail)
  end
  return table.concat(lines, '\n')
end

-- addSpan joins new to a span with the same cause, if at most spanGap or the job's interval lies
-- between them. Errors that differ in each run share a span, so that they push out no others.
-- A span too many displaces the one that ended first.
local function addSpan(spans, new, interval)
  local gap, near = math.max(interval, spanGap), 0
  for _, s in ipairs(spans) do
    if s.kind == new.kind and new.first - s.last <= gap and s.first - new.last <= gap then
      if s.cause == new.cause or s.cause == '' and s.kind == 'fail' then
        s.n, s.first, s.last = s.n + new.n, math.min(s.first, new.first), math.max(s.last, new.last)
        return
      end
      near = near + 1
    end
  end
  if near >= 3 then new.cause = '' end
  spans[#spans + 1] = new
  if #spans <= maxSpans then return end
  local displaced = table.remove(spans, firstToEnd(spans))
  spans.since[displaced.kind] = math.max(spans.since[displaced.kind] or 0, displaced.last + 1)
end

-- failureOf returns a span of one tick, or nil if the tick does not count. stored holds its record
-- and its result, and previous is the time of the tick before it, if that is known.
local function failureOf(t, stored, previous)
  local record, result = stored[1] or '', stored[2] or ''
  local kind, cause = string.match(result, '^%d+ %d+ (%a+) '), ''
  t = tonumber(t)
  if kind == 'fail' then
    cause = string.match(result, '\n([^\n]*)') or ''
  elseif not kind and string.find(record, '^%d+ miss ') then
    local number, first, length = string.match(record, '%.w(%d+)%-(%d+)%-(%d+)[^/]*$')
    if number and t >= tonumber(first) and t <= first + length then cause = number end
    kind = 'miss'
  elseif kind ~= 'lost' then
    return nil
  end
  if string.find(record, '%.m$') then return nil end -- a manual run
  return {kind = kind, n = 1, first = t, last = t, cause = cause,
    interval = t - tonumber(previous or t)}
end

-- addFailures returns the field pruned with further results of failureOf, given newest first. A
-- repeated commit writes pruned ticks again, so a time within a span is not counted.
local function addFailures(text, failures)
  local spans = parseSpans(text)
  for i = #failures, 1, -1 do
    local new, counted = failures[i], false
    for _, s in ipairs(spans) do
      counted = counted or s.kind == new.kind and s.first <= new.first and new.last <= s.last
    end
    if not counted then addSpan(spans, new, new.interval) end
  end
  return formatSpans(spans)
end

-- heldTicks returns the first and the last time in the field hold (see hold.lua), or nil if there
-- is no hold at the time now, ms.
local function heldTicks(text, now)
  local first, last, expiry = string.match(text or '', '^(%d+) (%d+) (%d+)$')
  if first and now < tonumber(expiry) then return tonumber(first), tonumber(last) end
end
