// own process: it watches how the process uses its files and sockets
/** However a connection with unsent responses ends, a client sees the same with both settings of `io`. */
import { once } from 'node:events'
import { readdirSync, readFileSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import { buffer } from 'node:stream/consumers'
import t from 'tap'
import { ffiProblem } from '../../../src/runtime/linux/ffi.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { RawClient, requestFrame } from '../../support/raw-client.ts'
import { append, batchOf, createTopicFor } from '../../broker/requests.ts'
import { BrokerProcess } from '../../support/broker-process.ts'
import { until } from '../../support/until.ts'
import { metricOf } from './socket-suite.ts'

t.jobs = 2

const mebibyte = 1 << 20
const closeOnExec = 0o2000000

/** Returns the correlation ids of the responses, and `cut` for an incomplete one. */
function responsesIn (bytes: Buffer): Array<number | 'cut'> {
  if (bytes.length === 0) return []
  const end = bytes.length < 4 ? Infinity : 4 + bytes.readInt32BE(0)
  return end > bytes.length ? ['cut'] : [bytes.readInt32BE(4), ...responsesIn(bytes.subarray(end))]
}

/** Returns the descriptors, beyond the standard streams, that a child of the process would inherit. */
const inheritable = (pid: number): string[] =>
  readdirSync(`/proc/${pid}/fdinfo`).filter(fd => {
    try {
      const flags = /flags:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/fdinfo/${fd}`, 'latin1'))![1]!
      return Number(fd) > 2 && (Number.parseInt(flags, 8) & closeOnExec) === 0
    } catch {
      return false
    }
  })

async function isListening (port: number): Promise<boolean> {
  const socket = connect({ host: '127.0.0.1', port })
  return await once(socket, 'connect').then(() => true, () => false).finally(() => socket.destroy())
}

/** The broker may itself inherit descriptors from whatever runs the tests. */
const passedOn = inheritable(process.pid)

for (const io of ['auto', 'portable']) {
  t.test(`io: ${io}`, { skip: ffiProblem() }, async t => {
    const broker = await BrokerProcess.start({
      dataDir: await temporaryFolder(t),
      flags: [
        '--io',
        io,
        '--threads',
        '2',
        '--thread-placement',
        'spread',
        '--log-flush',
        'os',
        '--performance-connection-idle-timeout',
        '4s'
      ]
    })
    t.teardown(async () => await broker.kill())
    const port = Number(broker.address.split(':')[1])
    const producer = await RawClient.connect(broker.address)
    await createTopicFor([producer], 'large')
    for (let i = 0; i < 48; i++) await append(producer, 'large', 0, batchOf(['x'.repeat(mebibyte / 4)]))
    await createTopicFor([producer], 'busy')

    /** Sends a fetch of each size, and returns when the first response has begun to arrive. */
    const beginFetches = async (...mebibytes: number[]): Promise<Socket> => {
      const socket = connect({ host: '127.0.0.1', port, allowHalfOpen: true })
      t.teardown(() => socket.destroy())
      socket.write(Buffer.concat(mebibytes.map((size, id) => {
        const maxBytes = size * mebibyte
        const topics = [{ name: 'large', partitions: [{ index: 0, fetchOffset: 0, partitionMaxBytes: maxBytes }] }]
        return requestFrame(apis.fetch, 4, { maxWaitMs: 0, minBytes: 1, maxBytes, topics }, id)
      })))
      await once(socket, 'readable')
      return socket
    }

    for (const sizes of [[4], [6], [12], [3, 3, 3], Array<number>(12).fill(1)]) {
      const socket = (await beginFetches(...sizes)).end()
      await producer.call(apis.apiVersions, 0, {})
      const responses = responsesIn(await buffer(socket))
      t.same(responses, [...responses.keys()], `a half-close cuts no response of ${sizes.join(', ')} MiB`)
    }

    const reset = await beginFetches(12, 12)
    reset.resetAndDestroy()

    // A wide send buffer can take one whole response, but not two.
    const idle = await beginFetches(12, 12)
    const clients: RawClient[] = []
    await until(async () => {
      const client = await RawClient.connect(broker.address)
      clients.push(client)
      for (let i = 0; i < 70; i++) await append(client, 'busy', 0, batchOf(['x']))
      return io === 'portable' || await metricOf({ port }, 'connection_moves_total') > 0
    })
    t.same(inheritable(broker.pid).filter(fd => !passedOn.includes(fd)), [], 'a child would inherit no descriptor')
    await Promise.all(clients.map(async ({ closed }) => await closed))
    // The request for the metrics is a connection too.
    await until(async () => await metricOf({ port }, 'connections') <= 1)
    t.equal(responsesIn(await buffer(idle)).at(-1), 'cut', 'the idle timeout closes a client that does not read')

    const last = await beginFetches(12)
    const exit = broker.signal('SIGTERM')
    await until(async () => !await isListening(port))
    t.same(responsesIn(await buffer(last)), [0], 'a stop completes the response that has begun')
    t.match(await exit, { code: 0 })
    t.notMatch(broker.errors, '"level":"error"')
  })
}
