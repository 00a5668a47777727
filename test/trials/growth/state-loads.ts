/** The loads that leave state in a broker after their requests have ended. */
import type { AnyApi, RequestToWrite } from '../../../src/protocol/api.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { buildBatch } from '../../../src/protocol/record/records.ts'
import { until } from '../../support/until.ts'
import { sealBatch } from '../../support/wire/wire.ts'
import type { Load } from './grow.ts'
import { commitOf, produceTo, type Refusal, refusalIn, type Stage, times } from './stage.ts'

const dayMs = 86_400_000
export const batchSize = 2000
export const partitions = 12
const stampOf = (step: number): string => `key/${String(step).padStart(8, '0')}`
export const keyOf = (step: number, index: number, length: number): string =>
  `${stampOf(step)}-${index}`.padEnd(length, 'x')
const delays = { 'ringmq.delay': 'true' }
const tomorrow = { 'ringmq-delay-ms': String(dayMs) }

interface Messages {
  readonly topic: string
  readonly config?: Record<string, string>
  readonly headers: (key: string) => Record<string, string>
  readonly keyLength?: number
  readonly count?: number
  readonly isHalf?: boolean
}

/** Encodes one batch, and only stamps the step into its keys. */
export const messages = (
  unit: string,
  { topic, config, headers, keyLength = 36, count = partitions, isHalf }: Messages
): Load => ({
  unit,
  size: batchSize,
  width: 6,
  async prepare (stage) {
    await stage.topic(topic, count, config)
    const records = times(batchSize, index => ({
      value: String(index),
      headers: Object.entries(headers(keyOf(0, index, keyLength))).map(([key, value]) => ({ key, value }))
    }))
    const template = Buffer.from(buildBatch({ records, timestamp: Date.now() })).toString('latin1').split(stampOf(0))
    const send = isHalf === true ? stage.caller(apis.halfPrepare, 0, topic) : stage.caller(apis.produce, 9, topic)
    return async step => {
      const batch = Buffer.from(template.join(stampOf(step)), 'latin1')
      sealBatch(batch)
      return await send(produceTo(topic, [step % count], batch), step % count)
    }
  }
})

type Job = RequestToWrite<typeof apis.jobPut>['jobs'][number]
export const job: Job = { tube: 'backlog', priority: 0, ttrMs: dayMs, body: Buffer.from('1') }

export async function openQueue (stage: Stage): Promise<void> {
  const put = stage.caller(apis.jobPut, 1, '__jobs')
  await until(async () => await put({ jobs: [{ ...job, tube: 'first' }] }) === undefined)
}

export const jobs = (unit: string, more: (step: number, index: number) => Partial<Job>): Load => ({
  unit,
  size: batchSize,
  width: 4,
  async prepare (stage) {
    await openQueue(stage)
    const put = stage.caller(apis.jobPut, 1, '__jobs')
    return async step => await put({ jobs: times(batchSize, index => ({ ...job, ...more(step, index) })) })
  }
})

/** Each step puts and reserves jobs, and then reports on them. */
const workedJobs = (
  unit: string,
  tube: string,
  report: { to: 'deleted' | 'buried' | 'extended', value?: Buffer, error?: string, stack?: string }
): Load => ({
  unit,
  size: 500,
  width: 2,
  async prepare (stage) {
    await openQueue(stage)
    const [put, finish] = [stage.caller(apis.jobPut, 1), stage.caller(apis.jobFinish, 1)]
    return async step => {
      const [token, refusal] = [step + 1, await put({ jobs: times(500, () => ({ ...job, tube, keepMs: dayMs })) })]
      if (refusal !== undefined) return refusal
      const reserved = await stage.admin.call(stage.address, apis.jobReserve, 0, { tubes: [tube], limit: 500, token })
      return refusalIn(reserved) ?? await finish({ jobs: reserved.jobs.map(({ id }) => ({ id, token, ...report })) })
    }
  }
})

/** Each step is one request, which may use the topic `wide` with its 100 partitions. */
const requests =
  <A extends AnyApi>(api: A, version: number, request: (step: number) => RequestToWrite<A>): Load['prepare'] =>
  async stage => {
    await stage.topic('wide', 100, delays)
    const call = stage.caller(api, version)
    return async step => {
      let refusal: Refusal
      // A partition asks for a retry while it prepares for its first schedule.
      await until(async () => (refusal = await call(request(step))) !== 'NOT_LEADER_OR_FOLLOWER')
      return refusal
    }
  }

const wide = times(100, index => index)
const timing = {
  cron: '',
  timeZone: '',
  everyMs: 30 * dayMs,
  offsetMs: 0,
  windowMs: 1000,
  missed: 'skip',
  overlap: 'allow'
}
const member = (groupId: string) => ({
  groupId,
  memberId: 'member',
  memberEpoch: 0,
  rebalanceTimeoutMs: 300_000,
  topicPartitions: []
})
const acl = { resourceType: 2, patternType: 3, principal: 'User:team', host: '*', operation: 3, permissionType: 3 }

export const stateLoads = {
  partitions: {
    unit: 'partitions',
    size: 50,
    width: 1,
    async prepare (stage) {
      const create = stage.caller(apis.createTopics, 7)
      return async step =>
        await create({ topics: [{ name: `topic-${step}`, numPartitions: 50, replicationFactor: -1 }] })
    }
  },
  producers: {
    unit: 'pairs of a producer and a partition',
    size: wide.length,
    width: 100,
    async prepare (stage) {
      await stage.topic('events', wide.length)
      const send = stage.caller(apis.produce, 9)
      return async () => {
        const id = await stage.admin.call(stage.address, apis.initProducerId, 1, { transactionTimeoutMs: 60_000 })
        const batch = buildBatch({ ...id, baseSequence: 0, timestamp: Date.now(), records: [{ value: 'x' }] })
        return refusalIn(id) ?? await send(produceTo('events', wide, batch))
      }
    }
  },
  transactions: {
    unit: 'open transactions of 100 partitions',
    width: 100,
    async prepare (stage) {
      await Promise.all([stage.topic('wide', 100, delays), stage.coordinators(1)])
      const add = stage.caller(apis.addPartitionsToTxn, 3)
      return async step => {
        const transaction = { transactionalId: keyOf(step, 0, 1000), transactionTimeoutMs: 900_000 }
        const id = await stage.admin.call(stage.address, apis.initProducerId, 1, transaction)
        return refusalIn(id) ?? await add({ ...transaction, ...id, topics: [{ name: 'wide', partitions: wide }] })
      }
    }
  },
  delays: messages('delayed messages', { topic: 'delays', config: delays, headers: () => tomorrow }),
  'keyed-delays': messages('delayed messages with keys of 36 bytes', {
    topic: 'keyed-delays',
    config: delays,
    headers: key => ({ ...tomorrow, 'ringmq-delay-id': key })
  }),
  'half-messages': messages('half messages with ids of 250 bytes', {
    topic: 'halves',
    config: delays,
    isHalf: true,
    keyLength: 250,
    headers: key => ({ 'ringmq-transaction': key })
  }),
  deduplication: messages('deduplication keys', {
    topic: 'unique',
    count: 48,
    config: { 'ringmq.dedup': 'id', 'ringmq.dedup.max': '500000' },
    headers: key => ({ 'ringmq-id': key })
  }),
  schedules: {
    unit: 'schedules of 20 kB',
    width: 100,
    prepare: requests(apis.scheduleSet, 1, step => ({
      topic: 'wide',
      partition: step % 100,
      name: `s${step}`,
      timing,
      value: Buffer.alloc(20_000)
    }))
  },
  jobs: jobs('jobs', () => ({})),
  'keyed-jobs': jobs('jobs with keys of 36 bytes', (step, index) => ({ ownId: keyOf(step, index, 36) })),
  'laden-jobs': jobs('jobs with fairness keys, debounce ids and traces', (step, index) => (
    {
      tube: 'laden',
      delayMs: dayMs,
      key: keyOf(step % 45, index, 200),
      debounceId: keyOf(step, index, 250),
      trace: keyOf(step, index, 500)
    }
  )),
  tubes: jobs('jobs in tubes of 20', (step, index) => ({ tube: keyOf(step, index % 100, 200) })),
  results: workedJobs('results of 1 kB', 'results', { to: 'deleted', value: Buffer.alloc(1000) }),
  progress: workedJobs('reserved jobs with progress', 'progress', { to: 'extended', value: Buffer.alloc(1000) }),
  'buried-jobs': workedJobs('buried jobs with stack traces', 'buried', {
    to: 'buried',
    error: 'e'.repeat(256),
    stack: 's'.repeat(1000)
  }),
  groups: {
    unit: 'groups with 12 offsets',
    width: 200,
    prepare: requests(apis.offsetCommit, 8, step => commitOf(`group-${step}`, 'wide', partitions))
  },
  offsets: {
    unit: 'offsets with 4 kB of metadata',
    size: 100,
    width: 8,
    prepare: requests(apis.offsetCommit, 8, step => commitOf(`offsets-${step}`, 'wide', 100, 'm'.repeat(4000)))
  },
  members: {
    unit: 'members with 500 kB of metadata',
    width: 50,
    prepare: requests(apis.joinGroup, 3, step => ({
      groupId: `members-${step}`,
      memberId: '',
      sessionTimeoutMs: 1_800_000,
      rebalanceTimeoutMs: 1_800_000,
      protocolType: 'any',
      protocols: [{ name: 'any', metadata: Buffer.alloc(500_000) }]
    }))
  },
  subscriptions: {
    unit: 'subscribed names',
    size: 5000,
    width: 8,
    prepare: requests(apis.consumerGroupHeartbeat, 1, step => (
      { ...member(`names-${step}`), subscribedTopicNames: times(5000, index => `t${step}-${index}`) }
    ))
  },
  patterns: {
    unit: 'subscribed patterns',
    width: 20,
    prepare: requests(apis.consumerGroupHeartbeat, 1, step => (
      { ...member(`pattern-${step}`), subscribedTopicRegex: `${'[a-z]{900}'.repeat(5)}${step}` }
    ))
  },
  acls: {
    unit: 'ACLs',
    size: 1000,
    width: 1,
    isSecured: true,
    prepare: requests(apis.createAcls, 3, step => (
      { creations: times(1000, index => ({ ...acl, resourceName: `t${step}-${index}`.padEnd(240, 'x') })) }
    ))
  }
} satisfies Record<string, Load>
