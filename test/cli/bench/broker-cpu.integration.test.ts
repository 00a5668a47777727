/** Tests how `ringmq bench` reads a broker's CPU time. */
import { once } from 'node:events'
import { closeSync, openSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import t, { type Test } from 'tap'
import { brokersCpu } from '../../../src/cli/bench/broker-cpu.ts'

async function serve (t: Test, page: string) {
  const server = createServer((_, response) => response.end(page)).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const close = () => server.close().closeAllConnections()
  t.teardown(close)
  return { port: (server.address() as AddressInfo).port, close }
}

if (process.platform === 'linux') {
  t.test('a local process is found although one of its listed descriptors has been closed', async t => {
    // The listing of this process's descriptors takes the free number below the listener's, and then closes it.
    const lower = openSync(import.meta.filename, 'r')
    const { port } = await serve(t, '')
    closeSync(lower)
    const read = await brokersCpu([{ host: '127.0.0.1', port }], {})
    t.type(read, 'function')
  })
}

t.test('a metrics page that fails during the run gives no figure and no error', async t => {
  const { port, close } = await serve(t, 'process_cpu_user_seconds_total 2\nprocess_cpu_system_seconds_total 1\n')
  // This short form of 127.0.0.1 is not recognized as local, so the page is used.
  const read = await brokersCpu([{ host: '127.1', port }], {})
  t.equal(await read!(), 3)
  close()
  t.ok(Number.isNaN(await read!()))
})
