/**
 * The Lua for cancelling, debouncing and pausing in Redis. With stack traces and `keepFailed`, they add these keys to a
 * topic:
 *
 * ```
 *   :debounced              hash from a debounce id to its unfinished job, unless that is blocked
 *   :successors             hash from a debounce id to the blocked job that waits for the reserved one
 *   :expiring               sorted set of the buried jobs with `keepFailed`, by the end of that period
 *   :stacks, :stackBytes    hash of stack traces by id, and their total size
 *   :paused                 exists while the topic is paused
 * ```
 *
 * Old data has jobs that were changed without these keys, so each entry is checked against its job before use:
 *
 * | leftover | repair |
 * |---|---|
 * | a successor whose job was completed, buried or released | a sweep, a put or `tidy` settles the debounce id |
 * | the entries of a deleted job | `tidy` removes them |
 * | the stack trace of an earlier error | it is hidden, because `stackOf` differs from the error |
 * | a buried job whose period has not begun | `tidy` starts it, because the job's `wait` is 0 |
 */
import { jobBounds } from '../../protocol/domain/job-bounds.ts'
import { finishing } from './flows.ts'
import { removing, script } from './lua.ts'

/** How many random members of a hash or set a script checks for stale data. Redis expires keys by sampling too. */
const sampleSize = 50
const expiredFailuresMax = 100

/** Lua functions that cancel and debounce jobs. In a script, the fragments `removing` and `finishing` go first. */
export const controlling = `
local function cancel (at, id, job)
  if job.keep then finish(at, id, job, 'cancelled', '', true) else remove(at, id, job) end
end

-- Returns the id and the job that this hash has for a debounce id, unless the job has finished.
local function debouncedIn (at, key, name)
  local id = redis.call('HGET', key, name)
  local job = id and load(at, id)
  if job and not job.outcome then return id, job end
  if id then redis.call('HDEL', key, name) end
end

-- Lets the successor take the place of its predecessor, unless that is reserved.
local function settle (at, name)
  local id, job = debouncedIn(at, at.debounced, name)
  local successorId, successor = debouncedIn(at, at.successors, name)
  if not successor or (job and job.state == 'reserved') then return end
  if job then cancel(at, id, job) end
  redis.call('HDEL', at.successors, name)
  redis.call('HSET', at.debounced, name, successorId)
  unblock(at, successorId, successor)
end

local function settleSome (key)
  for _, name in ipairs(redis.call('HRANDFIELD', key, ${sampleSize})) do settle(own, name) end
end

-- Takes a new job, which is blocked. A request may arrive late, so the ids say which put is the newest.
local function debounce (at, id, job)
  local oldId, old = debouncedIn(at, at.successors, job.debounce)
  if not old then oldId, old = debouncedIn(at, at.debounced, job.debounce) end
  if old and tonumber(oldId) > tonumber(id) then return cancel(at, id, job) end
  if old and old.state ~= 'reserved' then
    job.place = old.state ~= 'buried' and (old.place or tonumber(oldId)) or nil
    save(at, id, job)
    cancel(at, oldId, old)
  end
  redis.call('HSET', at.successors, job.debounce, id)
  settle(at, job.debounce)
end

local function isExpiring (job)
  return job and job.state == 'buried' and job.wait > 0
end

-- Each buried job that expires may cancel a whole flow, so one call takes few of them. Returns whether it took any.
local function cancelExpired ()
  local ids = redis.call('ZRANGEBYSCORE', own.expiring, '-inf', now, 'LIMIT', 0, ${expiredFailuresMax})
  for _, id in ipairs(ids) do
    local job = load(keys, id)
    if isExpiring(job) then cancel(own, id, job) else redis.call('ZREM', own.expiring, id) end
  end
  return #ids > 0
end
`

/** A script that adds a topic (ARGV[1]) to the set of paused topics (KEYS[1]). Returns 0 if the set is full. */
export const admittingPause = `#!lua flags=allow-oom
local isFull = redis.call('SCARD', KEYS[1]) >= ${jobBounds.pausedTubesMax}
if not isFull then redis.call('SADD', KEYS[1], ARGV[1]) end
return redis.call('SISMEMBER', KEYS[1], ARGV[1])`

const changing = (lua: string): string => script('allow-oom', removing, finishing, controlling, lua)

export const controlScripts = {
  /** Cancels the job with the given id. Returns 'cancelled', 'finished' if it had already ended, or 'unknown'. */
  cancelJob: changing(`
local id, job = ARGV[1], load(keys, ARGV[1])
if isGone(own, id, job) then return 'unknown' end
if job.outcome then return 'finished' end
cancel(own, id, job)
if job.debounce then settle(own, job.debounce) end
return 'cancelled'
`),

  /** Removes the finished job with the given id, unless its flow needs it. Returns 1 on success. */
  forget: changing(`
local id, job = ARGV[1], load(keys, ARGV[1])
if isGone(own, id, job) or job.state ~= 'finished' then return 0 end
evict(own, id, job)
return 1
`),

  /** Takes 1 to pause the topic, or 0 to resume it. */
  setPaused: script(
    'allow-oom',
    "if ARGV[1] == '1' then redis.call('SET', base .. 'paused', 1) else redis.call('DEL', base .. 'paused') end"
  ),

  /**
   * Takes byte limits for a topic's results and stack traces, and a limit for its kept jobs. Trims them, and repairs
   * the leftovers. Returns the count and the bytes of the finished jobs, the bytes of the stack traces, 1 if the topic
   * has jobs or results, and 1 if there may be more to do.
   */
  tidy: changing(`
local _, hasMore = trim(tonumber(ARGV[3]), tonumber(ARGV[1]))
hasMore = cancelExpired() or hasMore
if redis.call('EXISTS', keys.jobs) == 0 then
  redis.call('UNLINK', own.debounced, own.successors, own.expiring, own.stacks, own.stackBytes)
  return { 0, 0, 0, 0, 0 }
end

for _, key in ipairs({ own.successors, own.debounced }) do
  local before = redis.call('HLEN', key)
  settleSome(key)
  hasMore = hasMore or redis.call('HLEN', key) < before
end

local function stackBytes () return tonumber(redis.call('GET', own.stackBytes) or 0) end
for _, id in ipairs(redis.call('HRANDFIELD', own.stacks, ${sampleSize})) do
  local job = load(keys, id)
  if not job or job.outcome or job.stackOf ~= job.error or stackBytes() > tonumber(ARGV[2]) then
    removeStack(base, id)
    hasMore = true
  end
end

for _, id in ipairs(redis.call('ZRANDMEMBER', own.expiring, ${sampleSize})) do
  if not isExpiring(load(keys, id)) then
    redis.call('ZREM', own.expiring, id)
    hasMore = true
  end
end
for _, id in ipairs(redis.call('ZRANDMEMBER', keys.buried, ${sampleSize})) do
  local job = load(keys, id)
  if job.keepFailed and not isExpiring(job) then
    redis.call('ZADD', own.expiring, now + job.keepFailed, id)
    move(keys, id, job, 'buried', job.keepFailed)
    hasMore = true
  end
end

local count, bytes = totals(own)
return { count, bytes, stackBytes(), 1, hasMore and 1 or 0 }
`)
} as const
