import t from 'tap'
import { seededRandom } from '../../../src/base/prng.ts'
import type { FlushMode } from '../../../src/storage/log/log.ts'
import { FaultyDisk } from '../disk/faulty-disk.ts'
import { firstSeed } from '../../support/seeds.ts'
import { closeSegment, compact, directory, keyed, roundOf, recordsIn, stored } from './compaction-kit.ts'
import { LogHost } from './kit.ts'

/** One segment for each key. The first three merge into one, and so do the last two. */
const keys = ['a', 'b', 'a', 'c', 'b']
const outcomes = ['0,1,2,3,4', '2,3,4']

const open = async (disk: FaultyDisk, flush: FlushMode, bootId: string): Promise<LogHost> =>
  await LogHost.open({ directory, disk, bootId, config: { flush, segmentBytesMax: 220, indexIntervalBytes: 64 } })

async function filled (seed: number, flush: FlushMode): Promise<{ disk: FaultyDisk, host: LogHost }> {
  const disk = new FaultyDisk({ random: seededRandom(seed) })
  const host = await open(disk, flush, 'first')
  for (const key of keys) {
    host.append(keyed([{ key, value: 'x' }]))
    await host.flush()
    // This leaves a checkpoint that points into a segment which the round merges away.
    host.log.maintain(0, host, true)
    await host.settle(() => host.idle)
    host.log.checkpoint(host)
    await closeSegment(host)
  }
  return { disk, host }
}

/** Fails the disk operation with this number, after calling `onFault`. */
function failAt (disk: FaultyDisk, number: number, code: string, onFault: () => void): void {
  let count = 0
  disk.fault = () => {
    if (++count !== number) return undefined
    onFault()
    return code
  }
}

const offsets = async (host: LogHost, disk: FaultyDisk): Promise<string> =>
  recordsIn(await stored(host, disk)).map(({ offset }) => offset).join()

/** Returns what is wrong with the log after a start, and after one more round. */
async function problemOf (disk: FaultyDisk, flush: FlushMode, bootId: string): Promise<string | undefined> {
  const host = await open(disk, flush, bootId)
  const found = await offsets(host, disk)
  if (!outcomes.includes(found)) return `the log holds ${found}`
  if (host.log.compaction.cleaned.cleanEnd > 0 && found !== outcomes[1]) return 'the log is not as clean as it claims'
  const names = await disk.list(directory)
  if (names.some(name => name.endsWith('.new'))) return 'a copy is left'
  if (names.filter(name => name.endsWith('.log')).length !== host.log.segmentCount) return 'an input is left'
  await host.flush()
  await compact(host)
  return await offsets(host, disk) === outcomes[1] ? undefined : 'another round does not complete the work'
}

for (const flush of ['always', 'os'] as const) {
  t.test(`${flush}: a kill or a power loss at each disk operation of a round leaves a whole log`, async t => {
    const problems: string[] = []
    let number = 1
    for (let isOver = false; !isOver; number++) {
      for (const ending of ['kill', 'power loss', 'kill, start, power loss']) {
        const { disk, host } = await filled(firstSeed + number, flush)
        const died = Promise.withResolvers<FaultyDisk>()
        const die = (): void => died.resolve(ending === 'power loss' ? disk.crash() : disk.kill())
        failAt(disk, number, 'EIO', die)
        host.log.compaction.start(roundOf(host), host)
        while (!disk.dead && host.log.compaction.isRunning) {
          host.drain()
          await new Promise(setImmediate)
        }
        isOver = !disk.dead
        if (isOver) die()
        let after = await died.promise
        if (ending === 'kill, start, power loss') {
          await open(after, flush, 'first')
          after = after.crash()
        }
        const problem = await problemOf(after, flush, ending === 'kill' ? 'first' : 'second').catch(String)
        if (problem !== undefined) problems.push(`${ending} at operation ${number}: ${problem}`)
      }
    }
    t.same(problems, [])
    t.ok(number > 80, 'the round made two swaps')
  })
}

t.test('an error at each disk operation of a round fails the round or breaks the log, and loses nothing', async t => {
  const problems: string[] = []
  const endings = new Set<string>()
  for (let number = 1, hasFailed = true; hasFailed; number++) {
    const { disk, host } = await filled(firstSeed, 'always')
    hasFailed = false
    failAt(disk, number, number % 2 === 0 ? 'EIO' : 'ENOSPC', () => {
      hasFailed = true
    })
    host.log.compaction.start(roundOf(host), host)
    await host.settle(() => host.idle)
    disk.fault = undefined
    const ending = host.log.compaction.outcome?.state ?? String(host.log.rejection)
    endings.add(ending)
    if (ending !== 'broken' && !outcomes.includes(await offsets(host, disk))) problems.push(`${number}: wrong reads`)
    await host.log.close()
    const problem = disk.descriptors.size > 0 ? 'a file is open' : await problemOf(disk, 'always', 'first')
    if (problem !== undefined) problems.push(`${number}: ${problem}`)
  }
  t.same(problems, [])
  t.same([...endings].sort(), ['broken', 'done', 'failed', 'full'])
})
