/** The loads that make a broker hold connections, requests and responses. Each step is a new connection. */
import { apis } from '../../../src/protocol/apis.ts'
import { Codec, compress } from '../../../src/protocol/record/compression.ts'
import { buildBatch, encodeRecords, frameBatch } from '../../../src/protocol/record/records.ts'
import { requestFrame } from '../../support/raw-client.ts'
import type { Load } from './grow.ts'
import { commitOf, fetchOf, type Port, produceTo, type Refusal, type Stage, times } from './stage.ts'
import { job, openQueue, partitions } from './state-loads.ts'

type Bytes = Buffer | string | ((step: number) => Buffer)

interface Traffic {
  readonly port?: Port
  /** Whether a step counts as accepted once it is written, because no response is due. */
  readonly isSilent?: boolean
  /** Finds a refusal in the beginning of the response. */
  readonly refusal?: RegExp
}

/** Each connection writes prepared bytes, and reads only the beginning of what the broker responds. */
const sockets = (
  unit: string,
  stepsMax: number,
  { port = 'plain', isSilent, refusal }: Traffic,
  prepare: (stage: Stage) => Promise<Bytes>
): Load => ({
  unit,
  stepsMax,
  width: Math.min(100, Math.ceil(stepsMax / 10)),
  isSecured: port === 'tls',
  async prepare (stage) {
    const prepared = await prepare(stage)
    const bytes = typeof prepared === 'string' ? Buffer.from(prepared) : prepared
    return async step =>
      await new Promise<Refusal>(resolve => {
        const socket = stage.socket(port).on('error', error => resolve(error.message))
        socket.once('close', () => resolve('the broker closed the connection')).once('data', (first: Buffer) => {
          socket.pause()
          resolve(refusal?.exec(first.toString('latin1'))?.[0])
        })
        socket.write(typeof bytes === 'function' ? bytes(step) : bytes, error => {
          if (isSilent === true) resolve(error?.message)
        })
      })
  }
})

const tls: Traffic = { port: 'tls' }
const beanstalkd: Traffic = {
  port: 'beanstalkd',
  refusal: /^(OUT_OF_MEMORY|\w+_ERROR|BAD_FORMAT|NOT_FOUND|JOB_TOO_BIG)/m
}
const http: Traffic = { refusal: /^HTTP\/1.1 [45].*/ }
const isSilent = true
const hello = requestFrame(apis.metadata, 12, { topics: [] })
const repeated = (count: number, frame: Buffer): Buffer => Buffer.concat(times(count, () => frame))
const batchOf = (count: number, bytes: number): Uint8Array =>
  buildBatch({ timestamp: Date.now(), records: times(count, () => ({ value: Buffer.alloc(bytes, 'x') })) })
const httpRequest = (line: string, body = ''): string =>
  `${line} HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: ${body.length}\r\n\r\n${body}`

function expectAccepted (refusal: Refusal): void {
  if (refusal !== undefined) throw new Error(`a load could not be prepared: ${refusal}`)
}

/** Fills the topic `stored` with 32 MB, and returns its id. */
async function storeMessages (stage: Stage): Promise<string> {
  const topicId = await stage.topic('stored', partitions)
  const [send, request] = [
    stage.caller(apis.produce, 9),
    produceTo('stored', times(partitions, index => index), batchOf(9000, 90))
  ]
  while (await stage.admin.endOf('stored', 0) < 27_000) expectAccepted(await send(request))
  return topicId
}

async function storeJob (stage: Stage): Promise<void> {
  await openQueue(stage)
  expectAccepted(await stage.caller(apis.jobPut, 1)({ jobs: [{ ...job, tube: 'large', body: Buffer.alloc(4 << 20) }] }))
}

async function fetches (stage: Stage): Promise<Buffer> {
  await storeMessages(stage)
  return repeated(4, requestFrame(apis.fetch, 12, fetchOf('stored', partitions)))
}

async function upload (stage: Stage, batch = batchOf(1, 1_000_000)): Promise<Buffer> {
  await stage.topic('uploads', 1, { 'ringmq.delay': 'false' })
  return requestFrame(apis.produce, 9, produceTo('uploads', [0], batch))
}

/** Kafka's responses are not decoded, so these loads recognize only the refusals that have a text. */
const writes: Traffic = { refusal: /[ -~]{40,}/ }

export const trafficLoads = {
  connections: sockets('connections', 18_000, {}, async () => hello),
  'tls-connections': sockets('connections with TLS', 18_000, tls, async () => hello),
  'client-ids': sockets(
    'connections with client ids of 32 kB',
    15_000,
    {},
    async () => requestFrame(apis.metadata, 12, { topics: [] }, 0, 'c'.repeat(32_000))
  ),
  'fetch-sessions': sockets('fetch sessions of 10,000 partitions', 1000, {}, async stage => {
    await stage.topic('idle', 100)
    return requestFrame(apis.fetch, 12, { ...fetchOf('idle', 10_000), maxWaitMs: 0, sessionEpoch: 0 })
  }),
  'long-polls': sockets('connections with 100 waiting fetches', 1000, {}, async stage => {
    await stage.topic('idle', 100)
    return Buffer.concat([hello, repeated(100, requestFrame(apis.fetch, 12, fetchOf('idle', 100)))])
  }),
  'waiting-reserves': sockets('connections with 20 reserves of 800 tubes', 1000, {}, async stage => {
    await openQueue(stage)
    const request = { tubes: times(800, index => `empty-${index}`), maxWaitMs: 60_000 }
    return step =>
      Buffer.concat([
        hello,
        ...times(20, index => requestFrame(apis.jobReserve, 0, { ...request, token: 20 * step + index + 1 }))
      ])
  }),
  'unread-fetches': sockets('consumers that do not read', 200, {}, fetches),
  'unread-tls-fetches': sockets('consumers with TLS that do not read', 200, tls, fetches),
  'unread-metadata': sockets('connections with 500 unread lists of topics', 200, {}, async stage => {
    for (let index = 0; index < 100; index++) await stage.topic(`listed-${index}`.padEnd(249, 'x'), 1)
    return repeated(500, requestFrame(apis.metadata, 12, { topics: null }))
  }),
  'unread-offsets': sockets('connections with 50 unread lists of offsets', 200, {}, async stage => {
    await stage.topic('idle', 100)
    expectAccepted(await stage.caller(apis.offsetCommit, 8)(commitOf('listed', 'idle', 100, 'm'.repeat(4000))))
    return repeated(50, requestFrame(apis.offsetFetch, 7, { groupId: 'listed', topics: null }))
  }),
  'unread-jobs': sockets('connections with 8 unread jobs of 4 MiB', 200, {}, async stage => {
    await storeJob(stage)
    return repeated(8, requestFrame(apis.jobFind, 0, { tube: 'large', withBody: true }))
  }),
  uploads: sockets('producers of 4 MB', 200, writes, async stage => repeated(4, await upload(stage))),
  'stalled-uploads': sockets(
    'stalled uploads of 1 MB',
    600,
    { isSilent },
    async stage => (await upload(stage)).subarray(0, -1)
  ),
  'packed-batches': sockets('batches that unpack to 60 MB', 60, writes, async stage => {
    const records = times(60, () => ({ value: Buffer.alloc(1_000_000) }))
    const header = { records, attributes: Codec.zstd, timestamp: Date.now() }
    return await upload(stage, frameBatch(header, compress(Codec.zstd, encodeRecords(records))))
  }),
  'large-puts': {
    ...sockets('puts of 19 MiB', 36, writes, async stage => {
      await openQueue(stage)
      return requestFrame(apis.jobPut, 1, {
        jobs: times(19, () => ({ ...job, tube: 'puts', body: Buffer.alloc(1 << 20) }))
      })
    }),
    width: 12
  },
  'share-windows': {
    unit: 'share groups that acknowledge nothing',
    width: 10,
    stepsMax: 400,
    async prepare (stage) {
      const topics = [{ topicId: await storeMessages(stage), partitions: times(partitions, index => ({ index })) }]
      const [configure, join] = [
        stage.caller(apis.incrementalAlterConfigs, 1),
        stage.caller(apis.shareGroupHeartbeat, 1)
      ]
      const configs = Object.entries({ 'share.auto.offset.reset': 'earliest', 'ringmq.share.order': 'key' })
        .map(([name, value]) => ({ name, value, configOperation: 0 }))
      return async step => {
        const member = { groupId: `share-${step}`, memberId: 'member' }
        return await configure({
          resources: [{ resourceType: 32, resourceName: member.groupId, configs }],
          validateOnly: false
        }) ??
          await join({ ...member, memberEpoch: 0, subscribedTopicNames: ['stored'] }) ??
          await stage.caller(apis.shareFetch, 1)({
            ...member,
            shareSessionEpoch: 0,
            maxWaitMs: 2000,
            maxRecords: 20_000,
            topics
          })
      }
    }
  },
  'beanstalkd-connections': sockets('connections of beanstalkd', 18_000, beanstalkd, async () => 'list-tube-used\r\n'),
  'beanstalkd-watches': sockets(
    'connections that watch 999 tubes',
    2000,
    beanstalkd,
    async () => times(999, index => `watch ${String(index).padEnd(200, 'x')}\r\n`).join('')
  ),
  'beanstalkd-commands': sockets(
    'connections with commands behind a reserve',
    8000,
    beanstalkd,
    async () => `list-tube-used\r\nreserve\r\n${`use ${'x'.repeat(194)}\r\n`.repeat(320)}`
  ),
  'beanstalkd-uploads': sockets(
    'stalled puts of 64 kB',
    8000,
    { ...beanstalkd, isSilent },
    async () => `put 0 0 60 65000\r\n${'x'.repeat(64_000)}`
  ),
  'beanstalkd-peeks': sockets('connections with 64 unread jobs of 4 MiB', 200, beanstalkd, async stage => {
    await storeJob(stage)
    return `use large\r\n${'peek-ready\r\n'.repeat(64)}`
  }),
  'http-headers': sockets(
    'unfinished headers of 60 kB',
    8000,
    { ...http, isSilent },
    async () => `GET /health HTTP/1.1\r\nCookie: ${'x'.repeat(60_000)}`
  ),
  'http-metrics': sockets('requests for the metrics', 2000, http, async () => httpRequest('GET /metrics')),
  'http-bodies': sockets(
    'jobs of 4 MB over HTTP',
    200,
    http,
    async () => httpRequest('POST /api/v1/tubes/http/jobs', 'x'.repeat(4e6))
  ),
  'http-exports': sockets('unread exports', 200, http, async stage => {
    await storeMessages(stage)
    return httpRequest('GET /api/v1/topics/stored/messages/export')
  })
} satisfies Record<string, Load>
