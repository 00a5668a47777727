/**
 * Every change to jobs in Redis is one of these scripts, which Redis runs atomically and with its own clock.
 *
 * A topic's keys share its name as hash tag, so that a Redis Cluster keeps them together:
 *
 * ```
 *   PREFIX:{topic:NAME}:ready                 sorted set of ids by priority
 *                      :delayed, :reserved    sorted sets of ids by deadline, in milliseconds since 1970
 *                      :buried                sorted set of ids
 *                      :jobs, :bodies         hashes by id: a job's metadata, and its body
 *                      :clock                 the latest time at which a job was changed
 *                      :unique                hash from `uniqueId` to id
 * ```
 *
 * Ids are padded to 16 digits, because Redis sorts members with equal scores as text. A job is in exactly one of the
 * sorted sets.
 */
import { sweepJobsMax } from './storage.ts'

export const keyNames = ['ready', 'delayed', 'reserved', 'buried', 'jobs', 'bodies', 'clock', 'unique'] as const

const common = `
local keys = {
  ready = KEYS[1], delayed = KEYS[2], reserved = KEYS[3], buried = KEYS[4],
  jobs = KEYS[5], bodies = KEYS[6], clock = KEYS[7], unique = KEYS[8]
}
local time = redis.call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)

local function load (id)
  local packed = redis.call('HGET', keys.jobs, id)
  local job = packed and cmsgpack.unpack(packed)
  -- Older versions of this library preserve this field without knowing it, even when they kick the job.
  if job then job.crashes = math.min(job.crashes or 0, job.attempts) end
  return job
end

-- The only place that changes a job's state.
local function move (id, job, state, wait, token)
  if job.state then redis.call('ZREM', keys[job.state], id) end
  job.state, job.wait, job.token = state, wait, token
  local score = state == 'ready' and job.priority or state == 'buried' and 0 or now + wait
  redis.call('ZADD', keys[state], score, id)
  redis.call('HSET', keys.jobs, id, cmsgpack.pack(job))
  if now > tonumber(redis.call('GET', keys.clock) or 0) then redis.call('SET', keys.clock, now) end
end

-- Whether the token holds the job or, without a token, whether the job is unreserved.
local function isHeld (id, job, token)
  if token == '' then return job.state ~= 'reserved' end
  return job.state == 'reserved' and job.token == token and tonumber(redis.call('ZSCORE', keys.reserved, id)) > now
end
`

/** Only `put` is rejected when Redis is out of memory. All other scripts keep working. */
const script = (body: string, flags = ' flags=allow-oom'): string => `#!lua${flags}\n${common}\n${body}`

export const scripts = {
  /** Takes for each job: id, priority, delay, TTR, body, unique id or ''. Returns the jobs' ids. */
  put: script(
    `
local ids = {}
for i = 1, #ARGV, 6 do
  local id, delay, unique = ARGV[i], tonumber(ARGV[i + 2]), ARGV[i + 5]
  local known = unique ~= '' and redis.call('HGET', keys.unique, unique)
  -- An earlier version of this library deletes jobs but leaves their unique ids behind.
  if known and redis.call('HEXISTS', keys.jobs, known) == 1 then
    id = known
  else
    redis.call('HSET', keys.bodies, id, ARGV[i + 4])
    local job = { priority = tonumber(ARGV[i + 1]), ttr = tonumber(ARGV[i + 3]), attempts = 0 }
    if unique ~= '' then
      job.unique = unique
      redis.call('HSET', keys.unique, unique, id)
    end
    move(id, job, delay > 0 and 'delayed' or 'ready', delay)
  end
  ids[#ids + 1] = id
end
return ids
`,
    ''
  ),

  /** Takes count and token. Returns for each job: id, priority, TTR, attempts, crashes, body. */
  claim: script(`
local found = {}
for _, id in ipairs(redis.call('ZRANGE', keys.ready, 0, ARGV[1] - 1)) do
  local job = load(id)
  job.attempts = job.attempts + 1
  move(id, job, 'reserved', job.ttr, ARGV[2])
  for _, value in ipairs({
    id, job.priority, job.ttr, job.attempts, job.crashes, redis.call('HGET', keys.bodies, id)
  }) do found[#found + 1] = value end
end
return found
`),

  /** Takes id, token or '', new state, delay, priority or '', and the attempts to refund. Returns 1 on success. */
  finish: script(`
local id, token, state, delay, priority = ARGV[1], ARGV[2], ARGV[3], tonumber(ARGV[4]), ARGV[5]
local job = load(id)
if not job or not isHeld(id, job, token) then return 0 end
if state == 'deleted' then
  redis.call('ZREM', keys[job.state], id)
  redis.call('HDEL', keys.jobs, id)
  redis.call('HDEL', keys.bodies, id)
  if job.unique then redis.call('HDEL', keys.unique, job.unique) end
  if redis.call('EXISTS', keys.jobs) == 0 then redis.call('DEL', keys.clock, keys.unique) end
  return 1
end
if job.state == 'buried' then job.attempts, job.crashes = 0, 0 end
job.attempts = job.attempts - ARGV[6]
if priority ~= '' then job.priority = tonumber(priority) end
move(id, job, delay > 0 and 'delayed' or state, delay)
return 1
`),

  /** Takes id and token. Returns 1 on success. */
  extend: script(`
local job = load(ARGV[1])
if not job or not isHeld(ARGV[1], job, ARGV[2]) then return 0 end
move(ARGV[1], job, 'reserved', job.ttr, job.token)
return 1
`),

  /** Returns the milliseconds until the next deadline, or -1 if there is none. */
  sweep: script(`
local timed = { keys.delayed, keys.reserved }
-- If the clock was set back, clamp deadlines so that no job waits longer than its delay or TTR from now.
if now < tonumber(redis.call('GET', keys.clock) or 0) then
  for _, key in ipairs(timed) do
    for _, id in ipairs(redis.call('ZRANGE', key, 0, -1)) do redis.call('ZADD', key, 'LT', now + load(id).wait, id) end
  end
  redis.call('SET', keys.clock, now)
end
local left, next = ${sweepJobsMax}, -1
for _, key in ipairs(timed) do
  for _, id in ipairs(redis.call('ZRANGEBYSCORE', key, '-inf', now, 'LIMIT', 0, left)) do
    local job = load(id)
    if job.state == 'reserved' then job.crashes = job.crashes + 1 end
    move(id, job, 'ready')
    left = left - 1
  end
  local first = redis.call('ZRANGE', key, 0, 0, 'WITHSCORES')[2]
  if first then
    local wait = math.max(0, first - now)
    next = next < 0 and wait or math.min(next, wait)
  end
end
return next
`),

  /** Takes ids. Returns for each existing job: id, priority, TTR, attempts, crashes, body, state, milliseconds left. */
  see: script(
    `
local found = {}
for _, id in ipairs(ARGV) do
  local job = load(id)
  if job then
    local isTimed = job.state == 'delayed' or job.state == 'reserved'
    local left = isTimed and math.max(0, redis.call('ZSCORE', keys[job.state], id) - now) or 0
    for _, value in ipairs({
      id, job.priority, job.ttr, job.attempts, job.crashes, redis.call('HGET', keys.bodies, id), job.state, left
    }) do found[#found + 1] = value end
  end
end
return found
`,
    ' flags=no-writes'
  )
} as const
