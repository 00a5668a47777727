/**
 * The Lua functions that the scripts of the Redis storage share. Redis runs a script atomically and with its own clock.
 *
 * A topic's keys share its name as hash tag, so that a Redis Cluster keeps them together:
 *
 * ```
 *   PREFIX:{topic:NAME}:ready                 sorted set of ids by priority
 *                      :delayed, :reserved    sorted sets of ids by deadline, in milliseconds since 1970
 *                      :buried                sorted set of ids
 *                      :jobs, :bodies         hashes by id: a job's metadata, and its body or result
 *                      :clock                 the latest time at which a job was changed
 *                      :unique                hash from `uniqueId` to id
 * ```
 *
 * Ids are padded to 16 digits, because Redis sorts members with equal scores as text. A job is in exactly one of the
 * sorted sets, which is its state. Other features add states and keys (flows.ts, control.ts, schedule-scripts.ts).
 * Scripts derive all keys from the topic's key prefix (`base`), so that calls need not send them.
 *
 * A debounced job may have a `place`: the id of the job whose turn it has inherited. No score can put it between two
 * ids, so it is stored just below its priority, in the order of places, and `firstReady` merges the two.
 */

/**
 * While a slot migrates, Redis starts a script if it has all declared keys, and aborts it halfway at another key that
 * it lacks. Scripts in a cluster therefore declare a key that never exists, and are refused until the migration ends.
 */
export const keyNamesOf = (isCluster: boolean): readonly string[] => isCluster ? ['ready', 'absent'] : ['ready']

const common = `
local base = KEYS[1]:sub(1, -6)
local keys = {
  ready = KEYS[1], delayed = base .. 'delayed', reserved = base .. 'reserved', buried = base .. 'buried',
  jobs = base .. 'jobs', bodies = base .. 'bodies', clock = base .. 'clock', unique = base .. 'unique'
}
local time = redis.call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)

local function keysAt (base)
  return setmetatable({}, { __index = function (_, name) return base .. name end })
end

local function load (at, id)
  local packed = redis.call('HGET', at.jobs, id)
  if not packed then return nil end
  local job = cmsgpack.unpack(packed)
  job = job.fenced or job
  -- Old data has kicked jobs that kept their crashes.
  job.crashes = math.min(job.crashes or 0, job.attempts)
  return job
end

-- The stored form wraps a job with a result or in a flow in an extra table. A forgotten program without these features
-- would delete such a job unnoticed, and fails at the table instead.
local function save (at, id, job)
  redis.call('HSET', at.jobs, id, cmsgpack.pack(job.keep and { fenced = job } or job))
end

-- The keys whose clock this call has recorded last.
local clocked

-- The only place that changes a job's state.
local function move (at, id, job, state, wait, token)
  if job.state then redis.call('ZREM', at[job.state], id) end
  if job.state ~= state then job.progress = nil end
  job.state, job.wait, job.token = state, wait, token
  local score = state == 'ready' and job.priority or state == 'buried' and 0 or now + wait
  if job.place and state == 'ready' then score = score - 0.5 + job.place / 2 ^ 40 end
  redis.call('ZADD', at[state], score, id)
  save(at, id, job)
  if clocked ~= at and now > tonumber(redis.call('GET', at.clock) or 0) then redis.call('SET', at.clock, now) end
  clocked = at
end
`

/** Returns a script with the common functions. Without flags, Redis rejects it when its memory is full. */
export const script = (flags: '' | 'allow-oom' | 'no-writes', ...parts: readonly string[]): string =>
  [flags === '' ? '#!lua' : `#!lua flags=${flags}`, common, ...parts].join('\n')

/** The functions that store a new job. */
export const putting = `
-- Returns the id of the job or the result that has this unique id.
local function findUnique (unique, at)
  at = at or keys
  local id = unique ~= '' and redis.call('HGET', at.unique, unique)
  -- Old data has unique ids whose jobs are deleted.
  if not id or redis.call('HEXISTS', at.jobs, id) == 0 then return nil end
  local expiry = redis.call('ZSCORE', at.finished or base .. 'finished', id)
  return (not expiry or tonumber(expiry) > now) and id or nil
end

-- Reads a new job from the arguments: id, the base of its topic, priority, delay, TTR, body, and options as JSON or ''.
-- Returns the first five arguments of put.
local function jobAt (i)
  local job = ARGV[i + 6] == '' and {} or cjson.decode(ARGV[i + 6])
  job.priority, job.ttr, job.mustMatch = tonumber(ARGV[i + 2]), tonumber(ARGV[i + 4]), nil
  return keysAt(ARGV[i + 1]), ARGV[i], job, ARGV[i + 5], tonumber(ARGV[i + 3])
end

-- Whether the job in the arguments must match the unfinished job that has its unique id, and does not.
local function hasOtherValue (i, unique)
  if ARGV[i + 6] == '' or not cjson.decode(ARGV[i + 6]).mustMatch then return false end
  local at = keysAt(ARGV[i + 1])
  local id = findUnique(unique, at)
  return id and not load(at, id).outcome and redis.call('HGET', at.bodies, id) ~= ARGV[i + 5]
end

local function put (at, id, job, body, delay, unique)
  job.attempts = 0
  redis.call('HSET', at.bodies, id, body)
  if unique ~= '' then
    job.unique = unique
    redis.call('HSET', at.unique, unique, id)
  end
  local isBlocked = (job.open or 0) > 0 or job.debounce
  move(at, id, job, isBlocked and 'blocked' or delay > 0 and 'delayed' or 'ready', delay)
end
`

/** The functions that remove a job of any state. */
export const removing = `
local function removeStack (base, id)
  local left = redis.call('DECRBY', base .. 'stackBytes', redis.call('HSTRLEN', base .. 'stacks', id))
  redis.call('HDEL', base .. 'stacks', id)
  if left <= 0 then redis.call('DEL', base .. 'stackBytes') end
end

-- Removes what other keys hold about a job's failure.
local function removeFailure (at, id, job)
  if job.stackOf then removeStack(at.ready:sub(1, -6), id) end
  if job.keepFailed then redis.call('ZREM', at.expiring or base .. 'expiring', id) end
  job.stackOf, job.keepFailed = nil, nil
end

local function remove (at, id, job)
  removeFailure(at, id, job)
  redis.call('ZREM', at[job.state], id)
  redis.call('HDEL', at.jobs, id)
  redis.call('HDEL', at.bodies, id)
  -- A new job may have taken the unique id of a finished job.
  if job.unique and (not job.keep or redis.call('HGET', at.unique, job.unique) == id) then
    redis.call('HDEL', at.unique, job.unique)
  end
  if redis.call('EXISTS', at.jobs) == 0 then redis.call('DEL', at.clock, at.unique) end
end
`
