/**
 * What a broker may hold in any week of a year with restarts, kills, idle weeks, long delays, schedules and kept
 * results. The load is light: default settings, 39 partitions, and up to 5 MiB of messages a week. The bounds follow
 * one broker's peak size of retained and waiting data over the last weeks.
 */
import type { Test } from 'tap'
import { fromLoop } from '../../sim/microtasks.ts'
import { partitionCount } from './workload.ts'
import { liveYear, type Week } from './year.ts'

const KiB = 1024
const MiB = 1024 * KiB
/** At low rates a partition begins a file each week, and relocates waiting messages once they pin several. */
const lagWeeks = 8

export async function checkYear (t: Test, brokers: number, weekCount = 52): Promise<void> {
  const { weeks, waiting, idleWrites } = await fromLoop(() => liveYear(brokers, weekCount))
  t.strictSame(waiting.found.toSorted(), waiting.stored.toSorted(), 'what has waited all year arrives once')
  t.equal(idleWrites, 0, 'idle groups write nothing while their members poll')

  for (const { number, missing, files, diskBytes, journalBytes, descriptors, memoryBytes, start } of weeks) {
    const aliveBytes = Math.max(...weeks.slice(Math.max(0, number - lagWeeks), number).map(week => week.aliveBytes))
    const atMost = (what: string, found: number, bound: number): void => {
      t.ok(found <= bound, `week ${number}: ${what}`, { found, bound })
    }
    atMost('messages that did not arrive', missing, 0)
    atMost('files', files, 8 * partitionCount)
    atMost('bytes on disk', diskBytes, 4 * aliveBytes + 256 * KiB * partitionCount)
    atMost('bytes of the journal', journalBytes, 32 * MiB)
    atMost('descriptors', descriptors, 3 * partitionCount)
    atMost('memory', memoryBytes, weeks[0]!.memoryBytes + brokers * (4 * aliveBytes + 16 * MiB))
    atMost('virtual milliseconds of a start', start.ms, 1000)
    atMost('disk operations of a start', start.operations, 80 * partitionCount)
    atMost('bytes read by a start', start.bytesRead, 8 * aliveBytes + 256 * KiB * partitionCount)
  }

  // Both halves of the year have the same load, so whatever follows the history would double.
  const figures = {
    files: (week: Week) => week.files,
    'bytes on disk': (week: Week) => week.diskBytes,
    descriptors: (week: Week) => week.descriptors,
    memory: (week: Week) => week.memoryBytes,
    'disk operations of a start': (week: Week) => week.start.operations
  }
  for (const [name, of] of Object.entries(figures)) {
    const first = Math.max(...weeks.slice(0, weekCount / 2).map(of))
    const second = Math.max(...weeks.slice(weekCount / 2).map(of))
    t.ok(second <= 1.25 * first, `${name}: the second half of the year needs about as much as the first`, {
      first,
      second
    })
  }
}
