/** The power fails at a random disk operation of a busy log, and a client then reads it through file ranges. */
import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import type { Offset, Term } from '../../../../src/base/ids.ts'
import { seededRandom } from '../../../../src/base/prng.ts'
import { firstSeed } from '../../../support/seeds.ts'
import { roundOf } from '../compaction-kit.ts'
import type { LogHost } from '../kit.ts'
import { hidden, Machine, messages, update } from './kit.ts'

const lossCount = Number(process.env.POWER_LOSSES ?? 100)
const keptOffsets = 300

/** Starts one random change of the log. */
function change (host: LogHost, below: (end: number) => number): void {
  const { log } = host
  const { highWatermark, logEndOffset } = log
  const uncommitted = highWatermark + below(logEndOffset - highWatermark + 1) as Offset
  const kind = below(40)
  if (highWatermark - log.logStartOffset > keptOffsets) {
    log.deleteBefore(highWatermark - keptOffsets / 2 as Offset, host)
  } else if (kind < 14) {
    for (const batch of [...messages(below(50)), below(3) === 0 ? hidden : update]) host.append(batch)
    log.flush(host)
  } else if (kind < 22) log.advanceHighWatermark(below(2) === 0 ? logEndOffset : uncommitted)
  else if (kind < 29) log.checkpoint(host)
  else if (kind < 33) log.truncate(uncommitted, host)
  else if (kind < 35) log.maintain(0, host, true)
  else if (kind < 39) {
    log.advanceHighWatermark(logEndOffset)
    log.compaction.start(roundOf(host), host)
  } else log.restart({ offset: uncommitted + 1 as Offset, previousTerm: 1 as Term, states: new Uint8Array(1) }, host)
}

/** @param isPlanted  whether the log gets back the spans that it had before the events, whatever has happened since */
async function survive (isPlanted: boolean): Promise<{ wrong: number[], lentShare: number }> {
  const random = seededRandom(firstSeed)
  const below = (end: number): number => random.uint32() % end
  const machine = new Machine(firstSeed)
  await machine.open()
  let lentShare = 0
  for (let loss = 0; loss < lossCount; loss++) {
    const { disk, host, spans } = machine
    let operationsLeft = below(200)
    disk.fault = () => {
      disk.dead = operationsLeft-- <= 0
      return undefined
    }
    while (!disk.dead) {
      if (host.idle) change(host, below)
      host.drain()
      await setImmediate()
    }
    machine.config = { ...machine.config, flush: below(2) === 0 ? 'always' : 'os' }
    if (below(4) === 0) await machine.restart('kill')
    await machine.restart('power')
    const { log } = machine.host
    if (isPlanted) log.spans.add(spans.map(offset => Math.min(offset, log.logEndOffset)))
    if (below(2) === 0) log.advanceHighWatermark(log.logEndOffset)
    const read = await machine.read()
    if (read.wrong.length > 0) return read
    lentShare += read.lentShare / lossCount
  }
  return { wrong: [], lentShare }
}

t.test(`a client gets exactly the visible batches after each of ${lossCount} power losses`, async t => {
  const { wrong, lentShare } = await survive(false)
  t.same(wrong, [])
  t.ok(lentShare > 0.1, `${Math.round(100 * lentShare)}% were sent without a look at their headers`)
})

t.test('the test notices a stale list', async t => {
  t.ok((await survive(true)).wrong.length > 0)
})
