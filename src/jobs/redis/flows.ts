/**
 * The Lua for results and flows in Redis. They add these keys to a topic:
 *
 * ```
 *   :blocked     sorted set of the jobs that wait for children, by the end of their delay
 *   :pinned      sorted set of the finished jobs that their flow still needs, by expiry
 *   :finished    sorted set of the other finished jobs, by expiry
 *   :aged        sorted set of the same jobs, by the time since which they can be evicted; negative without a result
 *   :failed      set of the blocked jobs that have a buried descendant
 *   :children    hash from the id of an unfinished job to its children
 *   :totals      hash with the count and the bytes of the finished jobs; of a pinned job, only the result counts
 * ```
 *
 * Each of these jobs has the field `keep`, which may be 0. A parent counts its unfinished children in `open`, and its
 * buried descendants in `buried`. A reference to a job is its id, followed by its topic's key prefix. One script makes
 * a change with all that follows from it, so the counts cannot go wrong.
 */
import { checkingIds, drawingIds } from './ids.ts'
import { putting, script } from './lua.ts'
import { sweepJobsMax } from '../storage/storage.ts'

/** The memory that a finished job takes without its result. It counts towards the size limit for kept results. */
export const finishedJobBytes = 400

/** Moves a job that has lost its result before all others in `aged`, and keeps the order among such jobs. */
const strippedShiftMs = -1e15

/** The Lua functions that follow the references between the jobs of a flow. */
export const referring = `
-- Whether the job was removed, or is finished and has expired.
local function isGone (at, id, job)
  return not job or (job.state == 'finished' and tonumber(redis.call('ZSCORE', at.finished, id)) <= now)
end

-- Returns the keys, the id and the job, which is nil if it was removed.
local function follow (reference)
  local at, id = keysAt(reference:sub(17)), reference:sub(1, 16)
  return at, id, load(at, id)
end

local function childrenOf (at, id)
  local packed = redis.call('HGET', at.children, id)
  return packed and cmsgpack.unpack(packed) or {}
end
`

/** The Lua functions that finish jobs and remove results. A script must include `removing` before them. */
export const finishing = `${referring}
local own = keysAt(base)

local function totals (at)
  local found = redis.call('HMGET', at.totals, 'count', 'bytes')
  return tonumber(found[1]) or 0, tonumber(found[2]) or 0
end

local function account (at, count, resultBytes)
  redis.call('HINCRBY', at.totals, 'count', count)
  if redis.call('HINCRBY', at.totals, 'bytes', count * ${finishedJobBytes} + resultBytes) == 0 then
    redis.call('DEL', at.totals)
  end
end

local function keep (at, id, job, ms)
  redis.call('ZADD', at.aged, now, id)
  move(at, id, job, 'finished', ms)
end

local function evict (at, id, job)
  redis.call('ZREM', at.aged, id)
  account(at, -1, -job.bytes)
  remove(at, id, job)
end

local function dropResult (id, job)
  redis.call('ZINCRBY', own.aged, ${strippedShiftMs}, id)
  if job.bytes == 0 then return end
  redis.call('HDEL', own.bodies, id)
  account(own, 0, -job.bytes)
  job.bytes, job.isDropped = 0, true
  save(own, id, job)
end

-- Removes expired jobs, the oldest results beyond bytesMax, and then the oldest jobs beyond countMax, whose idempotency
-- keys are lost with them. Returns whether the rest may fit, and whether there is more to remove.
local function trim (countMax, bytesMax)
  for left = ${sweepJobsMax}, 0, -1 do
    local count, bytes = totals(own)
    local first = redis.call('ZRANGE', own.finished, 0, 0, 'WITHSCORES')
    local expired = first[1] and tonumber(first[2]) <= now and first[1]
    local whole = not expired and bytes > bytesMax and
      redis.call('ZRANGEBYSCORE', own.aged, 0, '+inf', 'LIMIT', 0, 1)[1]
    local id = expired or whole or count > countMax and redis.call('ZRANGE', own.aged, 0, 0)[1]
    if not id then return count <= countMax and bytes <= bytesMax, false end
    if left == 0 then return true, true end
    if whole then dropResult(id, load(own, id)) else evict(own, id, load(own, id)) end
  end
end

-- Lets a finished job expire once its parent and its children have finished.
local function unpin (at, id, job)
  if not job or job.state ~= 'pinned' or (job.open or 0) > 0 then return end
  local parent = job.parent and select(3, follow(job.parent))
  if parent and not parent.outcome then return end
  local left = redis.call('ZSCORE', at.pinned, id) - now
  account(at, 1, 0)
  if left > 0 and job.keep > 0 then keep(at, id, job, left) else evict(at, id, job) end
end

-- Tells the ancestors that a job of this topic was buried (1), or that a job is no longer buried (-1).
local function countBuried (id, job, change)
  local reference = job.parent
  while reference do
    local at, ancestorId, ancestor = follow(reference)
    if not ancestor or ancestor.outcome then return end
    ancestor.buried = (ancestor.buried or 0) + change
    if change > 0 then ancestor.cause = id .. base end
    redis.call(ancestor.buried > 0 and 'SADD' or 'SREM', at.failed, ancestorId)
    save(at, ancestorId, ancestor)
    reference = ancestor.parent
  end
end

local function unblock (at, id, job)
  -- If the clock was set back, the job still waits no longer than its delay.
  local left = math.min(job.wait, redis.call('ZSCORE', at.blocked, id) - now)
  move(at, id, job, left > 0 and 'delayed' or 'ready', math.max(0, left))
end

-- Finishes a job. The recursion may change any other job of the flow, so each is loaded just before its use.
local function finish (at, id, job, outcome, result, endsReservations)
  local isInFlow = job.parent or job.open
  if not isInFlow and job.keep == 0 then return remove(at, id, job) end
  removeFailure(at, id, job)
  if job.state == 'buried' then countBuried(id, job, -1) end
  job.outcome, job.bytes, job.trace = outcome, #result, nil
  if result == '' then redis.call('HDEL', at.bodies, id) else redis.call('HSET', at.bodies, id, result) end
  if job.unique and outcome == 'cancelled' then redis.call('HDEL', at.unique, job.unique) end
  account(at, isInFlow and 0 or 1, job.bytes)
  if not isInFlow then return keep(at, id, job, job.keep) end
  move(at, id, job, 'pinned', job.keep)
  if job.open then
    local children = childrenOf(at, id)
    redis.call('HDEL', at.children, id)
    redis.call('SREM', at.failed, id)
    for _, reference in ipairs(children) do
      local childAt, childId, child = follow(reference)
      if not child or child.outcome then unpin(childAt, childId, child)
      elseif endsReservations or child.state ~= 'reserved' then
        finish(childAt, childId, child, 'cancelled', '', endsReservations)
      end
    end
  end
  if job.parent then
    local parentAt, parentId, parent = follow(job.parent)
    parent.open = parent.open - 1
    save(parentAt, parentId, parent)
    if parent.outcome then unpin(parentAt, parentId, parent)
    elseif outcome == 'cancelled' and not job.runsAnyway then
      finish(parentAt, parentId, parent, 'cancelled', '', endsReservations)
    elseif parent.open == 0 then unblock(parentAt, parentId, parent) end
  end
  unpin(at, id, load(at, id))
end

-- Whether the job's parent was cancelled while the job was reserved.
local function isOrphan (job)
  return job.parent and select(3, follow(job.parent)).outcome ~= nil
end
`

const describing = `${referring}
-- Returns state, result, whether that was dropped, error and progress. A text that does not apply is empty.
local function statusOf (at, id, job)
  if isGone(at, id, job) then
    return { 'unknown', '', 0, '', '' }
  elseif job.outcome then
    local error = job.outcome == 'failed' and job.error or ''
    return { job.outcome, redis.call('HGET', at.bodies, id) or '', job.isDropped and 1 or 0, error, '' }
  elseif (job.buried or 0) > 0 then
    local cause = select(3, follow(job.cause))
    return { 'failed', '', 0, cause and cause.state == 'buried' and cause.error or '', '' }
  end
  local isHeld = job.state == 'reserved' and tonumber(redis.call('ZSCORE', at.reserved, id)) > now
  return { job.state == 'buried' and 'buried' or 'pending', '', 0, job.error or '', isHeld and job.progress or '' }
end
`

/** The Lua function that stores a flow whose root job is in the script's topic. Include `putting` before it. */
export const puttingFlow = `
-- Reads the arguments from this index on: the failure policy, the root's unique id or '', and for each job what jobAt
-- reads, and the index of its parent or ''. Returns the root's id, or the negated id of the job with its unique id.
local function putFlow (first, isRun)
  local known = findUnique(ARGV[first + 1])
  if known then return -known end
  local children = {}
  for i = first + 2, #ARGV, 8 do
    local at, id, job, body, delay = jobAt(i)
    local parent = ARGV[i + 7] ~= '' and first + 2 + 8 * ARGV[i + 7]
    job.keep = job.keep or 0
    if parent then
      job.parent, job.runsAnyway = ARGV[parent] .. ARGV[parent + 1], ARGV[first] == 'run' or nil
      job.runKey = isRun and ARGV[first + 1] or nil
      children[parent] = children[parent] or {}
      table.insert(children[parent], id .. ARGV[i + 1])
    else
      job.open, job.isRun = 0, isRun
    end
    if children[i] then
      job.open = #children[i]
      redis.call('HSET', at.children, id, cmsgpack.pack(children[i]))
    end
    put(at, id, job, body, delay, parent and '' or ARGV[first + 1])
  end
  return tonumber(ARGV[#ARGV - 7])
end
`

export const flowScripts = {
  /** Returns what `putFlow` does, or 0 if the root's key has another value. */
  putFlow: script(
    '',
    drawingIds(3),
    checkingIds(3),
    putting,
    puttingFlow,
    'return hasOtherValue(#ARGV - 7, ARGV[2]) and 0 or putFlow(1)'
  ),

  /** Returns the statuses of jobs. Each argument is a job's id, followed by the key prefix of its topic. */
  statusesOf: script(
    'no-writes',
    describing,
    `
local found = {}
for i, reference in ipairs(ARGV) do found[i] = statusOf(follow(reference)) end
return found
`
  ),

  /** Takes a parent job's id. Returns for each child its reference (id and topic key prefix) and its status. */
  childrenOf: script(
    'no-writes',
    describing,
    `
local found = {}
for i, reference in ipairs(childrenOf(keysAt(base), ARGV[1])) do
  found[i] = { reference, statusOf(follow(reference)) }
end
return found
`
  )
} as const
