/** The Lua that draws the ids of new jobs, and guards against a counter that has gone back after lost writes. */

/** How long a topic stays registered after a `put` call. This leaves the call ample time to store its jobs. */
export const leaseMs = 60_000
/** How many ids are skipped after the server has lost writes. Other programs may have used them. */
export const skippedIds = 1_000_000
/** Allocates ids, and returns the last. `seen` is the highest id that this program has seen. */
export const counting = `
local function draw (counter, count, seen)
  local last = redis.call('INCRBY', counter, count)
  local lost = count + seen - last
  return lost > 0 and redis.call('INCRBY', counter, lost + ${skippedIds}) or last
end`

/** The id of a job that leaves it to its script to draw one. */
export const undrawn = 0

/**
 * Begins a script that puts jobs, and takes the registry's `drawingWords` as its last arguments. If the ids are
 * {@link undrawn}, it draws them and registers the topics. A lease changes only once a second, which spares the log.
 * @param first  the index of the first job among the arguments
 */
export const drawingIds = (first: number): string => `${counting}
local seen = table.remove(ARGV)
local prefix = table.remove(ARGV)
if tonumber(ARGV[${first}]) == ${undrawn} then
  local count = (#ARGV - ${first - 1}) / 8
  local id = draw(prefix .. ':ids', count, seen) - count
  for i = ${first}, #ARGV, 8 do
    id = id + 1
    ARGV[i] = string.format('%016d', id)
    if i == ${first} or ARGV[i + 1] ~= ARGV[i - 7] then
      local topic = ARGV[i + 1]:sub(#prefix + #':{topic:' + 1, -3)
      redis.call('ZADD', prefix .. ':leases', time[1] * 1000 + ${leaseMs}, topic)
      redis.call('SADD', prefix .. ':topics', topic)
    end
  end
end`

/** Refuses new jobs if one would overwrite another. @param first  the index of the first job among the arguments */
export const checkingIds = (first: number): string => `
for i = ${first}, #ARGV, 8 do
  if redis.call('HEXISTS', ARGV[i + 1] .. 'jobs', ARGV[i]) == 1 then
    return redis.error_reply('IDTAKEN the server has lost writes, and has given the id of this job to another')
  end
end`
