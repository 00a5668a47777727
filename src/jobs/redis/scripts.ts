/**
 * Every change to jobs in Redis is one of these scripts. Only those that add jobs or schedules are rejected when Redis
 * is out of memory. A script defines the functions for results and flows only once it has met such a job, because
 * defining them costs time in each call.
 */
import { searchBounds } from '../../protocol/domain/job-search.ts'
import { resultsMax } from '../storage/bounds.ts'
import { controlling, controlScripts } from './control.ts'
import { finishedJobBytes, finishing, flowScripts } from './flows.ts'
import { checkingIds, drawingIds } from './ids.ts'
import { putting, removing, script } from './lua.ts'
import { findingDue, scheduleScripts } from './schedule-scripts.ts'
import { stallErrors } from '../../protocol/domain/job-stalls.ts'
import { sweepJobsMax } from '../storage/storage.ts'

/** The special results of the `sweep` script, which otherwise returns the milliseconds until the next deadline. */
export const Swept = { nothingWaits: -1, schedulesAreDue: -2 } as const

const holding = `
-- Whether the token holds the job or, without a token, whether the job is unreserved.
local function isHeld (id, job, token)
  if token == '' then return job.state ~= 'reserved' and not job.outcome end
  return job.state == 'reserved' and job.token == token and tonumber(redis.call('ZSCORE', keys.reserved, id)) > now
end
`

/** The Lua expressions for a job's fields, in the order that `storedJob` parses. A missing string is sent as 0. */
const storedWords = `id, job.priority, job.ttr, job.attempts, job.crashes, redis.call('HGET', keys.bodies, id),
  (job.parent or (job.keep or 0) > 0) and 1 or 0, job.isRun and job.unique or job.runKey or 0, job.trace or 0,
  job.postponements or 0, (job.unique or job.debounce or job.parent or job.error) and
    { job.unique or '', job.debounce or '', (job.parent or ''):sub(1, 16), job.error or '' } or 0`

const seeing = `
-- Returns what seenJob reads for these jobs, and the ids beyond the limit on their bodies. It leaves out finished jobs,
-- unless 'ends' contains their outcome.
local function see (ids, bytesLeft, ends)
  local found, rest = {}, {}
  for _, id in ipairs(ids) do
    local job = bytesLeft > 0 and load(keys, id)
    local score = job and tonumber(redis.call('ZSCORE', base .. job.state, id))
    if bytesLeft <= 0 then
      rest[#rest + 1] = id
    elseif job and (not job.outcome or ends:find(job.outcome) and (job.state == 'pinned' or score > now)) then
      local stack = job.stackOf and job.stackOf == job.error and redis.call('HGET', base .. 'stacks', id)
      found[#found + 1] = {
        ${storedWords}, job.outcome or job.state, job.outcome and score - job.keep or score, now, stack or '',
        job.progress or '', job.buried or 0, job.isDropped and 1 or 0
      }
      bytesLeft = bytesLeft - #(found[#found][6] or '')
    end
  end
  return found, rest
end
`

/** Repeats the response of the script `claim`, from its receipt. The jobs get their full TTR again. */
export const claimingAgain = script(
  '',
  holding,
  `
local found = {}
for _, id in ipairs(saved[2]) do
  local job = load(keys, id)
  if job and isHeld(id, job, ARGV[2]) then
    move(keys, id, job, 'reserved', job.ttr, job.token)
    found[#found + 1] = { ${storedWords} }
  end
end
return { saved[1], found }
`
)

const ordering = `
-- Returns the id, the priority and the place of the next ready jobs, in the order in which claims take them.
local function firstReady (count)
  local head, found, isMixed, plain = redis.call('ZRANGE', keys.ready, 0, count - 1, 'WITHSCORES'), {}, false, 0
  for i = 1, #head, 2 do
    local id, score = head[i], tonumber(head[i + 1])
    found[#found + 1] = { id, math.ceil(score), score % 1 > 0 and load(keys, id).place or tonumber(id) }
    isMixed = isMixed or score % 1 > 0
  end
  if not isMixed then return found end
  -- Of the last priority, the jobs with a place may have hidden earlier ones without.
  local last = found[#found][2]
  for i = 2, #head, 2 do if tonumber(head[i]) == last then plain = plain + 1 end end
  for _, id in ipairs(redis.call('ZRANGEBYSCORE', keys.ready, last, last, 'LIMIT', plain, count)) do
    found[#found + 1] = { id, last, tonumber(id) }
  end
  table.sort(found, function (a, b) return a[2] < b[2] or a[2] == b[2] and a[3] < b[3] end)
  for i = #found, count + 1, -1 do found[i] = nil end
  return found
end
`

const isPaused = "redis.call('EXISTS', base .. 'paused') == 1"

/**
 * Deletes, buries or releases a job, and returns 1 on success, or 2 if a release has cancelled it. Takes the id, the
 * token or '', and the new state. The last two words are the new count of postponements and the state that the job must
 * have; each may be ''. In between, `deleted` takes the byte limit for all results, and optionally the result, 1 if
 * that was dropped, and 1 if the reservation had expired. The other states take the delay, the priority or '', the
 * attempts to refund, and optionally the error, its stack trace, and the byte limit for all stack traces.
 */
const storingOutcome = `local function storeOutcome (words)
local id, token, state, from = words[1], words[2], words[3], table.remove(words)
local postponements = tonumber(table.remove(words))
local job = load(keys, id)
if not job or not isHeld(id, job, token) or (from ~= '' and from ~= job.state) then return 0 end
if job.state == 'blocked' and (state ~= 'deleted' or words[7] == '1') then return 0 end
if state ~= 'deleted' and words[7] then
  if job.stackOf then removeStack(base, id) end
  job.error, job.stackOf = words[7], nil
  if words[8] and (redis.call('GET', base .. 'stackBytes') or 0) + #words[8] <= tonumber(words[9]) then
    redis.call('HSET', base .. 'stacks', id, words[8])
    redis.call('INCRBY', base .. 'stackBytes', #words[8])
    job.stackOf = job.error
  end
end

local function moveOn ()
  job.postponements = postponements or job.postponements
  if job.state == 'buried' then job.attempts, job.crashes, job.postponements = 0, 0, nil end
  job.attempts = job.attempts - words[6]
  job.priority = tonumber(words[5]) or job.priority
  if job.keepFailed and state == 'buried' then
    redis.call('ZADD', base .. 'expiring', now + job.keepFailed, id)
    return move(keys, id, job, state, job.keepFailed)
  end
  if job.keepFailed then redis.call('ZREM', base .. 'expiring', id) end
  local delay = tonumber(words[4])
  move(keys, id, job, delay > 0 and 'delayed' or state, delay)
end

if not job.keep then
  if state == 'deleted' then remove(keys, id, job) else moveOn() end
  return 1
end

${finishing}
if state == 'deleted' and (token ~= '' or words[7] == '1') then
  local given = words[5] or ''
  local room = words[4] - ${finishedJobBytes} - #given
  local result = trim(math.min(${resultsMax - 1}, room / ${finishedJobBytes}), room) and given or ''
  job.isDropped = words[6] == '1' or result ~= given or nil
  finish(own, id, job, 'done', result)
elseif state == 'deleted' or isOrphan(job) then
  finish(own, id, job, 'cancelled', '')
elseif state == 'buried' and job.runsAnyway then
  finish(own, id, job, 'failed', '')
else
  if (job.state == 'buried') ~= (state == 'buried') then countBuried(id, job, state == 'buried' and 1 or -1) end
  moveOn()
end
if job.debounce then
  ${controlling}
  settle(own, job.debounce)
end
local released = state == 'ready' and load(keys, id)
return state == 'ready' and (not released or released.outcome) and 2 or 1
end`

/** Makes the jobs ready whose delay or TTR has expired, and counts them down in `left`. */
const makingReady = `
local timed = { keys.delayed, keys.reserved }
-- If the clock was set back, clamp deadlines so that no job waits longer than its delay or TTR from now.
if now < tonumber(redis.call('GET', keys.clock) or 0) then
  for _, key in ipairs(timed) do
    for _, id in ipairs(redis.call('ZRANGE', key, 0, -1)) do
      redis.call('ZADD', key, 'LT', now + load(keys, id).wait, id)
    end
  end
  redis.call('SET', keys.clock, now)
end

local function finishes ()
  ${removing}
  ${finishing}
  ${controlling}
  return {
    makeReady = function (id, job)
      if isOrphan(job) then return cancel(own, id, job) end
      move(keys, id, job, 'ready')
      if job.debounce then settle(own, job.debounce) end
    end,
    removeExpired = function ()
      cancelExpired()
      settleSome(own.successors)
      trim(math.huge, math.huge)
    end
  }
end

local left = ${sweepJobsMax}
for _, key in ipairs(timed) do
  for _, id in ipairs(redis.call('ZRANGEBYSCORE', key, '-inf', now, 'LIMIT', 0, left)) do
    local job = load(keys, id)
    if job.state == 'reserved' then
      job.crashes = job.crashes + 1
      job.error = job.progress and ${JSON.stringify(stallErrors.started)} or ${JSON.stringify(stallErrors.expired)}
    end
    if job.parent or job.debounce then finishes().makeReady(id, job) else move(keys, id, job, 'ready') end
    left = left - 1
  end
end`

export const scripts = {
  /**
   * Stores jobs and returns their ids, negated for those that exist. Each job takes the arguments from `jobWords`
   * and an idempotency key or ''. If a key has another value, it stores nothing, and returns the index of that job.
   */
  put: script(
    '',
    drawingIds(1),
    checkingIds(1),
    putting,
    `
for i = 1, #ARGV, 8 do
  if ARGV[i + 7] ~= '' and hasOtherValue(i, ARGV[i + 7]) then return (i - 1) / 8 end
end
local ids = {}
for i = 1, #ARGV, 8 do
  local at, id, job, body, delay = jobAt(i)
  if ARGV[i + 1] == base and not job.debounce then at = keys end
  local known = findUnique(ARGV[i + 7], at)
  if not known then put(at, id, job, body, delay, ARGV[i + 7]) end
  if job.debounce then
    ${removing}
    ${finishing}
    ${controlling}
    debounce(at, id, job)
  end
  ids[#ids + 1] = known and -known or tonumber(id)
end
return ids
`
  ),

  /** Takes a count. Makes due jobs ready, and returns what `firstReady` does, without reserving the jobs. */
  nextReady: script('allow-oom', makingReady, ordering, `return ${isPaused} and {} or firstReady(ARGV[1])`),

  /**
   * Stores outcomes, and then reserves ready jobs. Takes a count, which may be 0, and a token. Each outcome follows, as
   * the number of its words and those words. Returns the outcomes' answers, and up to that many jobs.
   */
  claim: script(
    'allow-oom',
    holding,
    removing,
    storingOutcome,
    `
local answers, found, at = {}, {}, 3
while at <= #ARGV do
  answers[#answers + 1] = storeOutcome({ unpack(ARGV, at + 1, at + ARGV[at]) })
  at = at + ARGV[at] + 1
end
if ARGV[1] == '0' then return { answers, found } end
-- The sweep reports an error in one due job, which must not keep the others from being reserved.
pcall(function () ${makingReady} end)
if ${isPaused} then return { answers, found } end
${ordering}
for i, ready in ipairs(firstReady(ARGV[1])) do
  local id, job = ready[1], load(keys, ready[1])
  job.attempts = job.attempts + 1
  move(keys, id, job, 'reserved', job.ttr, ARGV[2])
  found[i] = { ${storedWords} }
end
return { answers, found }
`
  ),

  /** Restarts a reserved job's TTR. Takes its id, the token, and optionally its progress. Returns 1 on success. */
  extend: script(
    'allow-oom',
    holding,
    `
local job = load(keys, ARGV[1])
if not job or not isHeld(ARGV[1], job, ARGV[2]) then return 0 end
job.progress = ARGV[3] or job.progress
move(keys, ARGV[1], job, 'reserved', job.ttr, job.token)
return 1
`
  ),

  /** Makes due jobs ready. Returns the milliseconds to the next deadline or scheduled run, or a {@link Swept}. */
  sweep: script(
    'allow-oom',
    makingReady,
    `
-- A sweep follows a claim, so a job that has become due in between needs another one.
local next = left < ${sweepJobsMax} and 0 or ${Swept.nothingWaits}
local function awaitFirst (key)
  local first = redis.call('ZRANGE', key, 0, 0, 'WITHSCORES')[2]
  if not first then return end
  local wait = math.max(0, first - now)
  next = next < 0 and wait or math.min(next, wait)
end

local hasMore = redis.call('EXISTS', base .. 'finished', base .. 'due', base .. 'expiring', base .. 'successors') > 0
if hasMore then finishes().removeExpired() end
for _, key in ipairs(timed) do awaitFirst(key) end
if not hasMore then return next end
awaitFirst(base .. 'expiring')
if redis.call('EXISTS', base .. 'due') == 0 then return next end
${findingDue}
if #dueSchedules(1, 0) > 0 then return ${Swept.schedulesAreDue} end
local tick = nextTick()
return tick and (next < 0 or tick - now < next) and tick - now or next
`
  ),

  /** Takes an id. Returns a list with the job, or an empty one. */
  see: script('no-writes', seeing, "return (see(ARGV, math.huge, 'done failed cancelled'))"),

  /** Takes a state and a count, and returns that many of the first jobs in the state. */
  seeFirst: script(
    'no-writes',
    seeing,
    ordering,
    `
local ids = ARGV[1] == 'ready' and firstReady(ARGV[2]) or redis.call('ZRANGE', base .. ARGV[1], 0, ARGV[2] - 1)
for i, ready in ipairs(ARGV[1] == 'ready' and ids or {}) do ids[i] = ready[1] end
return (see(ids, math.huge, ''))
`
  ),

  /**
   * Reads the next page of the jobs in one of a topic's keys. Takes the key's name, the outcomes of the finished jobs
   * to include, a cursor and ids. Returns the next cursor, the ids of the jobs that did not fit, and the page.
   */
  seeNext: script(
    'no-writes',
    seeing,
    `
local name, ends, cursor, ids = table.remove(ARGV, 1), table.remove(ARGV, 1), table.remove(ARGV, 1), ARGV
if #ids == 0 then
  local scan = name == 'jobs' and 'HSCAN' or name == 'failed' and 'SSCAN' or 'ZSCAN'
  local page = redis.call(scan, base .. name, cursor, 'COUNT', ${searchBounds.stepJobsMax})
  cursor = page[1]
  for i = 1, #page[2], scan == 'SSCAN' and 1 or 2 do ids[#ids + 1] = page[2][i] end
end
local found, rest = see(ids, ${searchBounds.stepBytesMax}, ends)
return { cursor, rest, found }
`
  ),

  /**
   * Finds each job's topic. Takes a count, that many job ids, and the key prefixes of the topics to search. Returns a
   * pair for each job found: the index of its id, and the index of its topic's prefix.
   */
  locate: script(
    'no-writes',
    `
local count, found = tonumber(ARGV[1]), {}
for i = count + 2, #ARGV do
  for index, job in ipairs(redis.call('HMGET', ARGV[i] .. 'jobs', unpack(ARGV, 2, count + 1))) do
    if job then found[#found + 1] = { index - 1, i - count - 2 } end
  end
end
return found
`
  ),

  /** Takes an idempotency key. Returns the id of its job, or nil. */
  findId: script('no-writes', putting, 'return findUnique(ARGV[1])'),

  /** Returns the counts of delayed, ready, reserved, buried, blocked and failed jobs, and of all jobs and results. */
  countJobs: script(
    'no-writes',
    `
local counts = {}
for i, state in ipairs({ 'delayed', 'ready', 'reserved', 'buried', 'blocked' }) do
  counts[i] = redis.call('ZCARD', base .. state)
end
counts[6], counts[7] = redis.call('SCARD', base .. 'failed'), redis.call('HLEN', keys.jobs)
return counts
`
  ),

  ...flowScripts,
  ...controlScripts,
  ...scheduleScripts
} as const
