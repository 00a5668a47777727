/** The zeros at the end of a busy, unsynced log must neither look like a loss nor hide one. */
import t from 'tap'
import { systemClock } from '../../../src/base/clock.ts'
import type { LogLoss } from '../../../src/storage/log/recovery/log-loss.ts'
import { segmentPath } from '../../../src/storage/log/segments/segment.ts'
import { FaultyDisk, losingAll } from '../disk/faulty-disk.ts'
import { directory } from './compaction-kit.ts'
import { batchOf, LogHost } from './kit.ts'

const batch = batchOf(1, 10_000)
const path = segmentPath(directory, 0, 'log')

class Machine {
  disk = new FaultyDisk({ random: losingAll, keepsFailedExtents: true })
  host!: LogHost
  readonly losses: Array<LogLoss | undefined> = []
  #nowMs = 0

  /** Opens the log without closing it first, as after a kill. */
  async open (bootId = 'first'): Promise<void> {
    this.host = await LogHost.open({
      directory,
      disk: this.disk,
      bootId,
      clock: { ...systemClock, monotonicMs: () => this.#nowMs },
      config: { flush: 'os' },
      onLoss: async loss => {
        this.losses.push(loss)
      }
    })
  }

  async write (count: number, pauseMs = 0): Promise<void> {
    for (let i = 0; i < count; i++) {
      this.#nowMs += pauseMs
      this.host.append(batch)
      await this.host.flush()
    }
  }

  async sync (): Promise<void> {
    this.host.log.maintain(0, this.host, true)
    await this.host.rest()
  }

  async fileBytes (): Promise<number> {
    return (await this.disk.stat(path))!.size
  }
}

async function with15Batches (pauseMs = 0): Promise<Machine> {
  const machine = new Machine()
  await machine.open()
  await machine.write(15, pauseMs)
  return machine
}

t.test('only a busy log is padded', async t => {
  t.equal(await (await with15Batches()).fileBytes(), 3 * 65536)
  t.equal(await (await with15Batches(50)).fileBytes(), 15 * batch.length)
})

t.test('a long write is not padded', async t => {
  const machine = await with15Batches()
  for (let i = 0; i < 30; i++) machine.host.append(batch)
  await machine.host.flush()
  t.equal(await machine.fileBytes(), 45 * batch.length)
})

t.test('a roll and a stop remove the padding', async t => {
  const [rolled, stopped] = [await with15Batches(), await with15Batches()]
  rolled.host.log.endSegment(rolled.host)
  await rolled.host.rest()
  await stopped.host.log.close()
  t.same([await rolled.fileBytes(), await stopped.fileBytes()], [15 * batch.length, 15 * batch.length])
})

t.test('after a kill, padding is no loss', async t => {
  const machine = await with15Batches()
  await machine.open()
  t.same([machine.host.log.logEndOffset, machine.losses, await machine.fileBytes()], [15, [], 15 * batch.length])
})

t.test('after a power loss, padding may stand for lost batches', async t => {
  const machine = await with15Batches()
  await machine.sync()
  await machine.write(2)
  machine.disk = machine.disk.crash()
  await machine.open('second')
  t.same([machine.host.log.logEndOffset, machine.losses], [15, [undefined]])
})

t.test('padding does not hide a failed writeback of the batches that replaced it', async t => {
  const machine = await with15Batches()
  await machine.sync()
  await machine.write(2)
  machine.disk.failWriteback()
  machine.disk.dropFailedPages()
  await machine.open().catch(async () => await machine.open())
  t.same([machine.host.log.logEndOffset, machine.losses.map(loss => loss?.fromOffset)], [15, [15]])
})

t.test('half a write within the padding is no padding', async t => {
  const machine = await with15Batches()
  const file = await machine.disk.open(path, 'write')
  file.writeNow([batch.subarray(0, 5000)], 15 * batch.length)
  await machine.open()
  t.same([machine.host.log.logEndOffset, machine.losses], [15, [undefined]])
})
