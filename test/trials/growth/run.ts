/**
 * Grows everything that a client can make a broker hold, in all three protocols. Each load grows until the broker
 * delays or refuses it, and then asks for ten times as much. The broker must live, and no send, fetch or commit of a
 * healthy client may fail. The trial needs Linux and 20,000 open files.
 *
 * `npm run trial growth -- [--part alone,together,full,drain,failover,absence] [--load NAMES] [--threads 1,3]
 * [--memory 512] [--seconds 12] [--watched] [--root CHECKOUT]`
 *
 * - **`alone`:** Each load gets a new broker. At the end, the trial prints how much of each has fitted.
 * - **`together`:** All loads grow at once, each with an eighth of its connections and pace.
 * - **`full`:** The same happens after jobs and delayed messages have filled the broker.
 * - **`drain`:** A full broker is killed, and starts in the same memory. It accepts another user's new producer. New
 *   workers that retry, write dead letters and put follow-ups drain it, until it accepts again.
 * - **`failover`:** A broker is filled through a leader with twice its memory, and takes over when that is killed. The
 *   pressure causes no election among the three brokers. This part needs an otherwise idle machine.
 * - **`absence`:** That small broker returns to a backlog that exceeds its memory, and catches up after a drain.
 *
 * `--memory` is in MiB. The limit is a real cgroup if the machine allows one. Otherwise, or with `--watched`, the trial
 * kills a broker whose anonymous memory exceeds it. `--seconds` bounds the CPU time in which a load grows alone, and
 * the other parts get four times as much. It does not bound the filling in the last four parts. The output says
 * which bound has ended a load. An unknown name in `--load` lists the loads.
 */
import { parseArgs } from 'node:util'
import t, { type Test } from 'tap'
import { absence } from './absence.ts'
import { backlogs, drain, failover } from './backlogs.ts'
import type { Load } from './grow.ts'
import { type Options, round } from './rounds.ts'
import { stateLoads } from './state-loads.ts'
import { trafficLoads } from './traffic-loads.ts'

const { values } = parseArgs({
  options: {
    part: { type: 'string' },
    load: { type: 'string' },
    threads: { type: 'string', default: '1,3' },
    memory: { type: 'string', default: '512' },
    seconds: { type: 'string', default: '12' },
    watched: { type: 'boolean', default: false },
    root: { type: 'string' }
  }
})

function count (text: string): number {
  if (!/^[1-9]\d*$/.test(text)) throw new Error(`${text} must be a whole number above 0`)
  return Number(text)
}

function chosen<T> (names: string | undefined, all: Record<string, T>): Array<[string, T]> {
  return (names?.split(',') ?? Object.keys(all)).map(name => {
    if (all[name] === undefined) throw new Error(`${name} is none of ${Object.keys(all).join(', ')}`)
    return [name, all[name]]
  })
}

const named = chosen<Load>(values.load, { ...stateLoads, ...trafficLoads })
const loads = named.map(([, load]) => load)
const share = 1 / Math.min(8, loads.length)

async function alone (t: Test, options: Options): Promise<void> {
  const capacities: string[] = []
  for (const [name, load] of named) {
    await t.test(name, { timeout: 0 }, async t => {
      const [growth] = await round(t, options, [load])
      if (t.passing()) capacities.push(`${name}: ${growth!.capacity}`)
    })
  }
  t.comment(`This much fits into ${options.memoryMib} MiB:\n${capacities.join('\n')}`)
}

const parts = chosen<(t: Test, options: Options) => Promise<unknown>>(values.part, {
  alone,
  together: async (t, options) => await round(t, { ...options, share }, loads),
  full: async (t, options) => await round(t, { ...options, share }, backlogs, loads),
  drain,
  failover,
  absence
})

t.setTimeout(0)
for (const threads of values.threads.split(',').map(count)) {
  for (const [name, part] of parts) {
    const seconds = count(values.seconds) * (part === alone ? 1 : 4)
    const options = { threads, seconds, memoryMib: count(values.memory), isWatched: values.watched, root: values.root }
    t.test(`${name}, threads: ${threads}`, { timeout: 0 }, async t => await part(t, options))
  }
}
