/** One call of each kind, and the troubles that it meets. They use only what the SDK of be458845 has too. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import type { RingMQ } from '../../../src/index.ts'
import { type ApiName, apis } from '../../../src/protocol/apis.ts'
import type { Teardowns } from '../../broker/kit.ts'
import type { OutageProxy } from '../../support/outage-proxy.ts'
import { valuesIn } from '../../client/transaction-kit.ts'
import { Site } from './site.ts'
import { SlowLink } from './slow-link.ts'

interface Stage {
  readonly client: RingMQ
  readonly site: Site
  /** The name of the call's topic, group or tube. The topic has one message, and the tube has two jobs. */
  readonly name: string
  readonly value: string
}

export interface Call {
  /** The request that is late, if only one kind is. */
  readonly api: ApiName
  /** The direction in which `value` travels. */
  readonly carries?: 'up' | 'down'
  readonly run: (stage: Stage) => Promise<unknown>
  /** Counts what the runs have stored. */
  readonly count?: (stage: Stage) => Promise<number>
}

const ttr = '1h'
const messages = async ({ site, name }: Stage): Promise<number> => (await valuesIn(site.address, name)).length - 1
const send: Call['run'] = ({ client, name, value }) => client.producer().send({ topic: name, value })
const transact: Call['run'] = ({ client, name, value }) =>
  client.producer().transaction(tx => tx.send({ topic: name, value }))
const work: Call['run'] = async ({ client, name }) => await client.jobs().delete((await client.jobs().reserve(name))!)
const deleted = async ({ site, name }: Stage): Promise<number> => {
  const { ready, reserved } = await site.observer.jobs().stats(name)
  assert.equal(reserved, 0)
  return 2 - ready
}
/** Runs a new group until it has handled one message, and has stopped with its work committed. */
const consuming = (isShared: boolean): Call['run'] => async ({ client, name }) => {
  const errors: unknown[] = []
  const options = { group: randomUUID(), topics: [name], onError: (error: unknown) => errors.push(error) }
  const consumer = isShared ? client.shareConsumer(options) : client.consumer({ ...options, start: 'earliest' })
  const { promise, resolve } = Promise.withResolvers<void>()
  const handle = (): void => resolve()
  await Promise.race([consumer.run(handle), promise])
  await consumer.close({ timeout: '10m' })
  assert.deepEqual(errors.map(String).filter(text => text.includes('not committed')), [])
}

export const calls: Readonly<Record<string, Call>> = {
  send: { api: 'produce', carries: 'up', run: send, count: messages },
  'send without idempotence': {
    api: 'produce',
    carries: 'up',
    run: ({ client, name, value }) => client.producer({ acks: 'leader' }).send({ topic: name, value }),
    count: messages
  },
  'metadata of a send': { api: 'metadata', run: send, count: messages },
  'producer id of a send': { api: 'initProducerId', run: send, count: messages },
  'delayed send': {
    api: 'delayedProduce',
    carries: 'up',
    run: ({ client, name, value }) => client.producer().send({ topic: name, value, delay: '1h' })
  },
  'start of a transaction': { api: 'initProducerId', run: transact, count: messages },
  'send in a transaction': { api: 'produce', carries: 'up', run: transact, count: messages },
  'end of a transaction': { api: 'endTxn', run: transact, count: messages },
  fetch: {
    api: 'fetch',
    carries: 'down',
    run: async ({ client, name }) => {
      assert.equal((await client.reader({ topic: name }).fetch({ partition: 0, offset: 0 })).nextOffset, 1)
    }
  },
  'fetch of a consumer': { api: 'fetch', carries: 'down', run: consuming(false) },
  commit: { api: 'offsetCommit', run: consuming(false) },
  'fetch of a share consumer': { api: 'shareFetch', carries: 'down', run: consuming(true) },
  'acknowledgement of a share consumer': { api: 'shareAcknowledge', run: consuming(true) },
  put: {
    api: 'jobPut',
    carries: 'up',
    run: ({ client, name, value }) => client.jobs().put(name, value),
    count: async ({ site, name }) => (await site.observer.jobs().stats(name)).ready - 2
  },
  'versions of a put': { api: 'apiVersions', run: ({ client, name }) => client.jobs().put(name, '') },
  reserve: { api: 'jobReserve', carries: 'down', run: work, count: deleted },
  acknowledgement: { api: 'jobFinish', run: work, count: deleted },
  'description of a topic': { api: 'listOffsets', run: ({ client, name }) => client.admin().getTopicInfo(name) },
  'change of a topic': {
    api: 'incrementalAlterConfigs',
    run: ({ client, name }) => client.admin().alterTopic(name, { 'retention.ms': '3600000' })
  },
  'creation of a topic': {
    api: 'createTopics',
    run: ({ client }) => client.admin().createTopic({ name: randomUUID(), partitions: 1 })
  }
}

interface Network {
  readonly link: SlowLink
  readonly gateway: OutageProxy
  readonly call: Call
  readonly timeoutMs: number
}

export interface Trouble {
  /** Whether connections die. They are opened by a first call; all other troubles meet a new client. */
  readonly isSilence?: boolean
  /** Whether the value is large. The trouble then concerns only the calls that carry it. */
  readonly isLarge?: boolean
  /** Whether some calls may fail with any SDK. Only those that an earlier one completes must then succeed. */
  readonly isSevere?: boolean
  /** The timeouts after which a call counts as stuck; 4 by default. */
  readonly timeoutsMax?: number
  readonly strike: (network: Network) => unknown
}

const largeBytes = 600_000
const forget: Trouble['strike'] = ({ gateway }) => gateway.forget('drop')
const lateKind = (share: number): Trouble => ({
  strike: ({ link, call, timeoutMs }) => (link.lateMs = key => key === apis[call.api].key ? share * timeoutMs : 0)
})

export const troubles: Readonly<Record<string, Trouble>> = {
  'one kind of response takes 65% of the timeout': lateKind(0.65),
  'one kind of response takes 90% of the timeout': lateKind(0.9),
  'every response takes 45% of the timeout': {
    // With a long timeout, the lookups before a consumer's first heartbeat outlast its session.
    isSevere: true,
    timeoutsMax: 22,
    strike: ({ link, timeoutMs }) => (link.lateMs = () => 0.45 * timeoutMs)
  },
  'the transfer takes 70% of the timeout': {
    isLarge: true,
    strike: ({ link, call, timeoutMs }) => (link[call.carries!].bytesPerMs = largeBytes / (0.7 * timeoutMs))
  },
  'forgotten connections': { isSilence: true, strike: forget },
  'forgotten connections and a large value': { isSilence: true, isLarge: true, strike: forget },
  'all bytes are lost for 30% of the timeout': {
    isSilence: true,
    strike: async ({ gateway, timeoutMs }) => {
      gateway.goSilent()
      await sleep(0.3 * timeoutMs)
      gateway.recover({ keepLost: true })
    }
  }
}

export const callsIn = ({ isLarge = false }: Trouble): Array<[string, Call]> =>
  Object.entries(calls).filter(([, { carries }]) => !isLarge || carries !== undefined)

export interface Outcome {
  readonly ms: number
  readonly error: string | undefined
  readonly uploadedBytes: number
}

export interface Attempt {
  readonly Sdk: typeof RingMQ
  readonly timeoutMs: number
  readonly trouble: Trouble
  readonly call: Call
}

/** Returns a site whose coordinators run already, so that no call in trouble has to wait for their start. */
export async function openSite (t: Teardowns): Promise<Site> {
  const site = await Site.open(t)
  const stage = { client: site.observer, site, name: 'first', value: '' }
  await site.observer.admin().createTopic({ name: stage.name })
  await transact(stage)
  await consuming(false)(stage)
  return site
}

let attemptCount = 0

/** Prepares a call with a client and a network of its own. @returns a function that makes the call in the trouble */
export async function prepare (t: Teardowns, site: Site, attempt: Attempt): Promise<() => Promise<Outcome>> {
  const { Sdk, timeoutMs, trouble: { isSilence = false, isLarge = false, strike }, call } = attempt
  const name = `call-${++attemptCount}`
  const gateway = site.networkOf(name)
  const link = await SlowLink.open(t, gateway.targetPort)
  gateway.targetPort = link.port
  const client = new Sdk({ brokers: site.address, clientId: name, timeout: timeoutMs })
  t.teardown(async () => await client.close({ timeout: 0 }))
  const stage = { client, site, name, value: 'x'.repeat(isLarge ? largeBytes : 1) }
  const value = call.carries === 'down' ? stage.value : ''
  await site.observer.admin().createTopic({ name, partitions: 1 })
  await site.observer.producer().send({ topic: name, value })
  await Promise.all([1, 2].map(async () => await site.observer.jobs().put(name, value, { ttr })))
  if (isSilence) await call.run(stage)

  return async () => {
    const [startMs, bytesBefore] = [performance.now(), link.up.bytes]
    const struck = strike({ link, gateway, call, timeoutMs })
    // A consumer or worker that the trouble defeats would try for ever.
    const stuck = sleep((attempt.trouble.timeoutsMax ?? 4) * timeoutMs, 'it never ended', { ref: false })
    let error = await Promise.race([stuck, call.run(stage).then(() => undefined, String)])
    const ms = Math.round(performance.now() - startMs)
    await struck
    const count = error === undefined ? await call.count?.(stage).catch(String) : undefined
    if (count !== undefined && count !== (isSilence ? 2 : 1)) error = `wrong result: ${count}`
    await client.close({ timeout: 0 })
    return { ms, error, uploadedBytes: link.up.bytes - bytesBefore }
  }
}
