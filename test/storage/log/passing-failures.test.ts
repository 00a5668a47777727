/** A disk that fails for a while and then works again, and files that lack what the page cache once showed. */
import t from 'tap'
import type { Offset } from '../../../src/base/ids.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import type { LogLoss } from '../../../src/storage/log/recovery/log-loss.ts'
import type { FlushMode } from '../../../src/storage/log/log.ts'
import { segmentPath } from '../../../src/storage/log/segments/segment.ts'
import { FaultyDisk, losingAll } from '../disk/faulty-disk.ts'
import { directory, stored } from './compaction-kit.ts'
import { batchOf, LogHost } from './kit.ts'

const batchBytes = batchOf(1, 100).length

/** One log with ten batches to a segment, on a file system that never again writes a block whose write has failed. */
class Machine {
  disk: FaultyDisk
  host!: LogHost
  segmentBytesMax = 10 * batchBytes
  readonly losses: Array<LogLoss | undefined> = []
  readonly #flush: FlushMode
  readonly #unmarked = new Set<string>()
  #boot = 0
  #nowMs = 0

  constructor (flush: FlushMode, random = losingAll) {
    this.#flush = flush
    this.disk = new FaultyDisk({ random, keepsFailedExtents: true })
  }

  async open (onLoss = async (loss: LogLoss | undefined) => {
    this.losses.push(loss)
  }): Promise<this> {
    const config = { flush: this.#flush, segmentBytesMax: this.segmentBytesMax, indexIntervalBytes: 1 }
    const { disk } = this
    this.host = await LogHost.open({
      directory,
      disk,
      config,
      bootId: `${this.#boot}`,
      onLoss,
      unmarked: this.#unmarked
    })
    return this
  }

  async write (count: number, valueBytes = 100): Promise<void> {
    for (let i = 0; i < count; i++) this.host.append(batchOf(1, valueBytes))
    this.host.log.flush(this.host)
    await this.host.rest()
  }

  /** Runs the maintenance that the log asks for, once a second. */
  async wait (seconds: number): Promise<void> {
    const { host } = this
    for (let i = 0; i < seconds && host.log.needsMaintenance; i++) {
      host.log.maintain(this.#nowMs += 1000, host)
      await host.rest()
    }
    host.log.checkpoint(host)
    await host.rest()
  }

  failSyncs (): void {
    this.disk.fault = operation => operation === 'sync' ? 'EIO' : undefined
  }

  /** Returns the number of batches that survive a power loss. */
  async reboot (): Promise<number> {
    this.disk = this.disk.crash()
    this.#boot++
    await this.open()
    return (await stored(this.host, this.disk)).length
  }
}

for (const flush of ['interval', 'os'] as const) {
  t.test(`${flush}: an idle log notices a failed writeback, and keeps every batch`, async t => {
    const machine = await new Machine(flush).open()
    await machine.write(15)
    machine.disk.failWriteback()
    await machine.wait(31)
    t.equal(machine.host.log.rejection, 'broken')
    await machine.host.log.close()
    t.same([await machine.reboot(), machine.losses], [15, []])
  })

  t.test(`${flush}: a stop repairs a failure that no sync had noticed`, async t => {
    const machine = await new Machine(flush).open()
    await machine.write(5)
    machine.disk.failWriteback()
    await machine.host.log.close()
    t.same([await machine.reboot(), machine.losses], [5, []])
  })

  t.test(`${flush}: a stop on a failing disk fails, and the next start reports exactly what is lost`, async t => {
    const machine = await new Machine(flush).open()
    await machine.write(15)
    machine.failSyncs()
    await t.rejects(machine.host.log.close(), { code: 'EIO' })
    machine.disk.fault = undefined
    machine.disk.dropFailedPages()
    await machine.open()
    t.equal(await machine.reboot(), 10)
    t.same(machine.losses, [{ fromOffset: 10, endOffset: 15, bytes: 0, segments: 0 }], 'once')
  })

  t.test(`${flush}: a process that is killed before the repair leaves it to the next`, async t => {
    const machine = await new Machine(flush).open()
    await machine.write(5)
    machine.failSyncs()
    await machine.wait(31)
    machine.disk = machine.disk.kill()
    await machine.open()
    t.same([await machine.reboot(), machine.losses], [5, [undefined]])
  })

  t.test(`${flush}: a disk that fails everything, even the mark, is repaired when it works again`, async t => {
    const machine = await new Machine(flush).open()
    await machine.write(5)
    machine.disk.fault = () => 'EIO'
    await machine.wait(31)
    await t.rejects(machine.host.log.close(), /EIO/)
    machine.disk.fault = undefined
    await machine.open()
    t.equal(await machine.reboot(), 5)
  })

  t.test(`${flush}: a failure that only the next process hears of is repaired, and leaks no descriptor`, async t => {
    const machine = await new Machine(flush).open()
    await machine.write(5)
    machine.disk.failWriteback()
    machine.disk = machine.disk.kill()
    await t.rejects(machine.open(), { code: 'EIO' })
    t.equal(machine.disk.descriptors.size, 0)
    await machine.open()
    t.equal(await machine.reboot(), 5)
  })

  t.test(`${flush}: a loss that no file shows is noticed by the error of the next sync`, async t => {
    const machine = await new Machine(flush).open()
    await machine.write(5)
    machine.disk.failWriteback()
    machine.disk = machine.disk.kill()
    machine.disk.dropFailedPages()
    await t.rejects(machine.open(), { code: 'EIO' })
    t.same((await machine.open()).losses, [undefined])
  })

  t.test(`${flush}: a snapshot that is restored on the same boot is a power loss`, async t => {
    for (let seed = 1; seed <= 20; seed++) {
      const machine = await new Machine(flush, seededRandom(seed)).open()
      for (let i = 0; i < 5; i++) await machine.write(3)
      await machine.wait(0)
      const checkpoint = machine.disk.peek(`${directory}/checkpoint`)
      machine.disk = machine.disk.crash()
      machine.disk.poke(`${directory}/checkpoint`, checkpoint)
      const fromOffset = (await machine.open()).host.log.logEndOffset
      t.same(machine.losses.map(loss => [loss!.fromOffset, loss!.endOffset]), fromOffset < 15 ? [[fromOffset, 15]] : [])
    }
  })

  t.test(`${flush}: records are deleted after a failure has passed`, async t => {
    const machine = await new Machine(flush).open()
    const deleteBefore = async (offset: Offset): Promise<number[]> => {
      const { host, host: { log } } = machine
      log.advanceHighWatermark(offset)
      log.deleteBefore(offset, host)
      await host.rest()
      return [log.logStartOffset, log.firstOffset]
    }
    await machine.write(15)
    machine.disk.failWriteback()
    t.same(await deleteBefore(12 as Offset), [0, 0])
    t.equal(machine.host.log.rejection, 'broken')
    await machine.host.log.close()
    await machine.open()
    t.same(await deleteBefore(12 as Offset), [12, 10])
  })
}

t.test('os: a closed segment whose sync fails does not take the later ones with it', async t => {
  const machine = await new Machine('os').open()
  await machine.write(5)
  machine.disk.failWriteback()
  await machine.write(10)
  await machine.wait(1)
  const { rejection, durableEndOffset } = machine.host.log
  t.equal(rejection, 'broken')
  await machine.host.log.close()
  await machine.open()
  await machine.write(30)
  await machine.host.log.close()
  t.same([await machine.reboot(), machine.losses], [durableEndOffset + 30, []])
})

/** Returns a stopped machine with 35 batches, a hole in the fourth, and a checkpoint that knows none of them. */
async function withHole (): Promise<Machine> {
  const machine = await new Machine('os').open()
  await machine.write(35)
  machine.disk = machine.disk.kill()
  const path = segmentPath(directory, 0, 'log')
  machine.disk.poke(path, machine.disk.peek(path).fill(0, 3 * batchBytes, 4 * batchBytes))
  return machine
}

t.test('recovery removes nothing until the loss has been recorded with its offsets', async t => {
  const machine = await withHole()
  const { sizes } = machine.disk
  await t.rejects(machine.open(() => Promise.reject(new Error('no note'))), /no note/)
  t.same(machine.disk.sizes, sizes)
  await machine.open()
  t.same(machine.losses, [{ fromOffset: 3, endOffset: 35, bytes: 32 * batchBytes, segments: 3 }])
})

t.test('the index entries of lost batches do not mislead a later recovery', async t => {
  const machine = await (await withHole()).open()
  await machine.write(5, 77)
  await machine.wait(31)
  machine.disk = machine.disk.kill()
  t.equal((await machine.open()).host.log.logEndOffset, 8)
})

t.test('the indexes of a closed segment are written once the disk works again', async t => {
  const machine = await new Machine('os').open()
  machine.disk.fault = (_, path) => path.endsWith('index.new') ? 'EMFILE' : undefined
  await machine.write(15)
  const hasIndex = (): boolean => machine.disk.sizes.has(segmentPath(directory, 0, 'index'))
  t.same([hasIndex(), machine.host.log.syncedEndOffset], [false, 10])
  machine.disk.fault = undefined
  await machine.wait(1)
  t.ok(hasIndex())
})

t.test('interval: an idle log is synced even if the interval is longer than a round of maintenance', async t => {
  const machine = await new Machine('interval').open()
  machine.host.log.configure({ ...machine.host.log.config, flushIntervalMs: 5000 })
  await machine.write(5)
  await machine.wait(5)
  t.same([machine.host.log.needsMaintenance, await machine.reboot()], [false, 5])
})

t.test('always: a batch whose write failed leaves no hole if the repair fails too', async t => {
  const machine = await new Machine('always').open()
  machine.failSyncs()
  await machine.write(1)
  t.equal(machine.host.log.rejection, 'broken')
  await machine.host.log.close()
  machine.disk.fault = undefined
  await machine.open()
  await machine.write(3)
  const end = machine.host.log.durableEndOffset
  t.same([await machine.reboot(), machine.losses], [end, []])
})

/** Returns a machine with one segment: 20 large batches that are synced, and 5 small ones whose sync has failed. */
async function withFailedTail (seed: number): Promise<Machine> {
  const machine = new Machine('interval', seededRandom(seed))
  machine.segmentBytesMax = 1 << 20
  await (await machine.open()).write(20, 10_000)
  await machine.wait(2)
  await machine.write(5, 2000)
  machine.failSyncs()
  await machine.wait(2)
  machine.disk = machine.disk.kill()
  return machine
}

t.test('a repair needs free space only for what was not synced', async t => {
  const machine = await withFailedTail(1)
  machine.disk.capacity = 300_000
  await machine.open()
  t.equal(await machine.reboot(), 25)
})

t.test('a repair may fail at any step: the next one keeps every batch, and a power loss the synced ones', async t => {
  for (let steps = 0, isDone = false; !isDone; steps++) {
    for (const losesPower of [false, true]) {
      const machine = await withFailedTail(steps)
      let left = steps
      machine.disk.fault = operation =>
        !['read', 'open', 'close'].includes(operation) && left-- <= 0 ? 'EIO' : undefined
      isDone = await machine.open().then(() => true, () => false)
      machine.disk = machine.disk.kill()
      if (!losesPower) await machine.open()
      t.ok(await machine.reboot() >= (losesPower ? 20 : 25), `after ${steps} steps`)
    }
  }
})

t.test('the zeros that always has preallocated are no loss in another mode', async t => {
  const machine = await new Machine('always').open()
  await machine.write(1)
  const { host } = machine
  host.log.configure({ ...host.log.config, flush: 'interval' })
  host.log.maintain(0, host)
  await host.rest()
  t.same([await machine.reboot(), machine.losses], [1, []])
})

for (const [name, failures, kept] of [['for good', Infinity, 23], ['twice', 2, 25]] as const) {
  t.test(`an unsynced block that cannot be read ${name} is ${kept < 25 ? 'a reported loss' : 'no loss'}`, async t => {
    const machine = await withFailedTail(1)
    const { disk } = machine
    const open = disk.open.bind(disk)
    const blockAt = 4096 * Math.ceil((20 * batchOf(1, 10_000).length + 2 * batchOf(1, 2000).length) / 4096)
    let left = failures
    disk.open = async (path, ...rest) => {
      // The truncation that follows frees the block.
      if (path.endsWith('.tail')) left = 0
      const file = await open(path, ...rest)
      const read = file.read.bind(file)
      file.read = (into, position, done) => {
        if (position > blockAt || position + into.length <= blockAt || left-- <= 0) read(into, position, done)
        else done(Object.assign(new Error('EIO'), { code: 'EIO', syscall: 'read' }), 0)
      }
      return file
    }
    await machine.open().catch(async () => await machine.open())
    const end = await machine.reboot()
    t.equal(end, kept)
    t.same(machine.losses.map(loss => loss?.fromOffset), [kept < 25 ? end : undefined])
  })
}
