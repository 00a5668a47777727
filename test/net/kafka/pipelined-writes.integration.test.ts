/** The limit on a connection's lookups must spare the writes of the same APIs, which would each wait for a sync. */
import { join } from 'node:path'
import t from 'tap'
import { RingMQ } from '../../../src/index.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { SlowDisk } from '../../system/cluster/disks.ts'
import { BrokerProcess } from '../../support/broker-process.ts'

t.test('hundreds of pauses at once succeed on a slow disk, and lookups take turns', async t => {
  const dataDir = await temporaryFolder(t)
  const disk = new SlowDisk(join(await temporaryFolder(t), 'control'), dataDir)
  const broker = await BrokerProcess.start({ dataDir, env: disk.env, flags: ['--threads', '1', '--jobs-port', '0'] })
  const client = new RingMQ({ brokers: broker.address, timeout: '10s' })
  const jobs = client.jobs()
  const times = <T>(count: number, call: (i: number) => Promise<T>): Promise<T[]> =>
    Promise.all(Array.from({ length: count }, (_, i) => call(i)))
  try {
    await times(400, i => jobs.setSchedule(`report-${i}`, { topic: 'reports', body: '' }, { every: '1h' }))
    disk.slow(120)
    await t.resolves(times(400, i => jobs.pause(`tube-${i}`, { force: true })))
    await t.resolves(times(400, i => jobs.pauseSchedule(`report-${i}`)))
    await t.resolves(Promise.all([times(10, () => jobs.allStats()), times(10, () => jobs.getSchedule('report-0'))]))
  } finally {
    await client.close({ timeout: 0 })
    await broker.kill()
  }
})
