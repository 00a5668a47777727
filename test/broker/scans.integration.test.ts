import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import { silentLogger } from '../../src/base/logging/logger.ts'
import { Scans } from '../../src/broker/partitions/scans.ts'
import { scanFile } from '../../src/log/recovery/scan.ts'
import { Scrubber } from '../../src/log/recovery/scrub.ts'
import { FaultyDisk } from '../disk/faulty-disk.ts'
import { directory } from '../log/compaction-kit.ts'
import { batchOf, LogHost } from '../log/kit.ts'

const disk = new FaultyDisk()
const host = await LogHost.open({ directory, disk, config: { segmentBytesMax: 100 } })
for (const valueBytes of [5 << 20, ...Array<number>(10).fill(100)]) {
  host.append(batchOf(1, valueBytes))
  await host.flush()
}
await host.rest()
const options = {
  disk,
  offload: undefined,
  share: () => 1,
  every: () => () => {},
  logger: silentLogger,
  onDamage: () => {}
}

t.test("threads divide the scrub's steps by their shares of the data", async t => {
  for (const share of [1, 0.75, 0.25, 0]) {
    let tick!: () => void
    const every = (_: number, callback: () => void): () => void => {
      tick = callback
      return () => {}
    }
    const scans = new Scans({ ...options, share: () => share, every })
    const steps = t.capture(scans, 'scan', scans.scan)
    scans.add('orders-0', host.log)
    for (let count = 0; count < 8; count++) {
      tick()
      await nextTurn()
    }
    t.equal(steps().length, 8 * share)
  }
})

t.test('the scrub goes on after a step that had nothing to scan', async t => {
  const every = t.captureFn((_: number, _callback: () => void) => () => {})
  const scans = new Scans({ ...options, every })
  const [, tick] = every.calls[0]!.args
  const steps = t.capture(scans, 'scan', scans.scan)
  for (let count = 0; count < 15; count++) {
    if (count === 1) scans.add('orders-0', host.log)
    tick()
    await nextTurn()
  }
  t.equal(steps().filter(({ args: [{ fromOffset }] }) => fromOffset === 0).length, 2, 'it has begun its second round')
})

t.test('a read that fails on another thread keeps its error code', async t => {
  const scans = new Scans({
    ...options,
    offload: async request => await scanFile(disk, request).catch(error => Promise.reject(structuredClone(error)))
  })
  disk.fault = operation => operation === 'read' ? 'EIO' : undefined
  await t.rejects(scans.scan(new Scrubber().next(host.log)!), { code: 'EIO' })
})
