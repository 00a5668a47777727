/**
 * A program written against b8a61d40, whose manual gives one user 64 MiB for bodies, even on a broker of 512 MiB.
 * It passes in a checkout of that release, and must go on passing as it stands: do not adapt it to a change.
 */
import t from 'tap'
import { BrokerProcess } from '../../support/broker-process.ts'

const broker = await BrokerProcess.start({
  dataDir: t.testdir(),
  flags: ['--threads', '1', '--jobs-port', '0'],
  nodeFlags: ['--import', 'data:text/javascript,process.constrainedMemory = () => 512 * 2 ** 20']
})
t.teardown(async () => await broker.kill())
const topics = `http://${broker.address}/api/v1/topics`
await fetch(topics, { method: 'POST', body: JSON.stringify({ name: 'scans' }) })
const scan = Buffer.alloc(900 * 1024, 'x')

t.test('53 MiB of simultaneous uploads are all stored, with a length or chunked', async t => {
  const statuses = await Promise.all(Array.from({ length: 60 }, async (_, index) => {
    const body = index % 2 === 0 ? scan : new Blob([scan]).stream()
    return (await fetch(`${topics}/scans/messages`, { method: 'POST', body, duplex: 'half' })).status
  }))
  t.same(new Set(statuses), new Set([200]))
  t.hasStrict(await (await fetch(`${topics}/scans`)).json(), { partitions: [{ end: 60 }] })
})
