/** Simultaneous uploads to the HTTP API of a broker with 512 MiB, where one user has 64 MiB for bodies. */
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { BrokerProcess } from '../support/broker-process.ts'

const broker = await BrokerProcess.start({
  dataDir: t.testdir(),
  flags: ['--threads', '1', '--jobs-port', '0'],
  nodeFlags: ['--import', 'data:text/javascript,process.constrainedMemory = () => 512 * 2 ** 20']
})
t.teardown(async () => await broker.kill())
const topics = `http://${broker.address}/api/v1/topics`
await fetch(topics, { method: 'POST', body: JSON.stringify({ name: 'scans' }) })
const scan = Buffer.alloc(900 * 1024, 'x')

/** Returns the status of the last attempt. */
async function upload (): Promise<number> {
  for (let attempt = 1;; attempt++) {
    const response = await fetch(`${topics}/scans/messages`, { method: 'POST', body: scan })
    await response.arrayBuffer()
    if (response.status !== 429 || attempt === 100) return response.status
    await sleep(1000 * Number(response.headers.get('retry-after')))
  }
}

t.test('53 MiB of simultaneous uploads are all stored, with a length or chunked', async t => {
  const statuses = await Promise.all(Array.from({ length: 60 }, async (_, index) => {
    const body = index % 2 === 0 ? scan : new Blob([scan]).stream()
    return (await fetch(`${topics}/scans/messages`, { method: 'POST', body, duplex: 'half' })).status
  }))
  t.same(new Set(statuses), new Set([200]))
  t.hasStrict(await (await fetch(`${topics}/scans`)).json(), { partitions: [{ end: 60 }] })
})

t.test("uploads beyond a sixth of the console's heap are each stored once", async t => {
  t.same(new Set(await Promise.all(Array.from({ length: 36 }, upload))), new Set([200]))
  t.hasStrict(await (await fetch(`${topics}/scans`)).json(), { partitions: [{ end: 60 + 36 }] })
})
