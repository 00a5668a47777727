/** Takes brokers through a year, and measures what they hold at the end of each week. */
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { Machines, type StartCost } from './machines.ts'
import { weekMs, Workload } from './workload.ts'

/** Batches for each feature in a round; a week has two rounds. */
const batchesOf = { idle: 0, usual: 3, burst: 40 } as const

/** The highest figures among the brokers. */
export interface Week {
  readonly number: number
  readonly aliveBytes: number
  readonly files: number
  /** With deleted files that are still open, but without the journal, whose size does not follow the data. */
  readonly diskBytes: number
  readonly journalBytes: number
  readonly descriptors: number
  /** Heap and buffers of the whole process, without compiled code and the simulated disks. */
  readonly memoryBytes: number
  readonly start: StartCost
  /** Messages that were stored and have not reached the consumer. */
  readonly missing: number
}

export interface Year {
  readonly weeks: readonly Week[]
  /** The messages and jobs that waited all year, and those of them that consumers and workers got at its end. */
  readonly waiting: { readonly stored: readonly string[], readonly found: readonly string[] }
  /** The batches that coordinators appended while the members of idle groups polled. */
  readonly idleWrites: number
}

/** Each quarter has a burst, a single idle week, and ends with three idle weeks. */
function loadOf (week: number): keyof typeof batchesOf {
  const inQuarter = (week - 1) % 13
  return inQuarter === 3 ? 'burst' : inQuarter === 6 || inQuarter >= 10 ? 'idle' : 'usual'
}

/** Call it from the event loop: see `fromLoop`. @param weekCount  an even number of quarters of 13 weeks */
export function liveYear (brokers: number, weekCount: number): Year {
  // The workload abandons its groups, and is too small to fill a coordinator, which would evict them.
  const machines = new Machines(brokers, { offsetsRetentionMs: weekMs })
  const workload = new Workload(machines)
  const collect = workload.leaveWaiting((weekCount + 0.25) * weekMs)
  const weeks: Week[] = []
  for (let number = 1; number <= weekCount; number++) {
    const load = loadOf(number)
    let missing = 0
    for (let half = 0; half < 2; half++) {
      if (load !== 'idle') workload.round(batchesOf[load])
      machines.skip(weekMs / 2)
      missing = workload.catchUp()
    }
    const held = measure(machines)
    // The halves of the year are compared, so they have their kills in the same weeks, one of them after a burst.
    const start = machines.restart(number % (weekCount / 2) % 5 === 4 ? 'SIGKILL' : 'SIGTERM')
    weeks.push({ number, aliveBytes: workload.aliveBytes, ...held, start, missing })
  }
  machines.skip(weekMs / 2)
  return { weeks, waiting: collect(), idleWrites: workload.pollIdly() }
}

setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc') as () => void
const sum = (numbers: Iterable<number>): number => Iterator.from(numbers).reduce((total, number) => total + number, 0)
const journalBytesIn = (sizes: ReadonlyMap<string, number>): number =>
  sum(sizes.entries().map(([path, bytes]) => path.includes('/meta/journal-') ? bytes : 0))

function measure (
  { brokers }: Machines
): Pick<Week, 'files' | 'diskBytes' | 'journalBytes' | 'descriptors' | 'memoryBytes'> {
  const disks = brokers.map(({ disk: { sizes, descriptors } }) => ({ sizes, open: [...descriptors] }))
  const highest = (of: (disk: typeof disks[number]) => number): number => Math.max(...disks.map(of))
  // A simulated disk would keep removed files in memory, because a power loss could bring them back.
  for (const { disk } of brokers) disk.commitNames()
  // The second collection finishes freeing the buffers that the first one found.
  collectGarbage()
  collectGarbage()
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  // The compiler's output grows by 10 MiB in the first months, at a pace that depends on how busy the machine is.
  const codeBytes = sum(
    getHeapSpaceStatistics().filter(space => /code|trusted/.test(space.space_name)).map(space => space.space_used_size)
  )
  // A simulated disk has each file twice, as cached and as synced, in pages of 4 KiB.
  const diskMemoryBytes = sum(
    disks.flatMap(({ sizes }) => [...sizes.values()]).map(bytes => 2 * 4096 * Math.ceil(bytes / 4096))
  )
  return {
    files: highest(({ sizes }) => sizes.size),
    diskBytes: highest(({ sizes, open }) =>
      sum(sizes.values()) - journalBytesIn(sizes) + sum(open.map(({ path, bytes }) => sizes.has(path) ? 0 : bytes))
    ),
    journalBytes: highest(({ sizes }) => journalBytesIn(sizes)),
    descriptors: highest(({ open }) => open.length),
    memoryBytes: heapUsed + arrayBuffers - codeBytes - diskMemoryBytes
  }
}
