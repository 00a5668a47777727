/** The evaluator at its default thresholds, the delivery to webhooks, and the secrecy of their settings. */
import { createHmac } from 'node:crypto'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { decideSilence } from '../../../src/actors/controller/active/silence-decisions.ts'
import { MetadataState } from '../../../src/actors/controller/metadata/state.ts'
import { brokerConfig } from '../../../src/config/config.ts'
import type { WebhookEntry } from '../../../src/config/monitor-settings.ts'
import type { Alert } from '../../../src/protocol/domain/alert.ts'
import type { Logger } from '../../../src/base/logging/logger.ts'
import { changedSettings } from '../../../src/broker/log-lines/start.ts'
import { sampleBroker, totalsOf } from '../../../src/broker/monitor/counter-samples.ts'
import { Evaluator } from '../../../src/broker/monitor/evaluator.ts'
import {
  type GroupOffsets,
  LagTracker,
  type Offsets,
  sampleOffsets
} from '../../../src/broker/monitor/offset-samples.ts'
import { lagStepMs } from '../../../src/broker/monitor/rules.ts'
import { Sample } from '../../../src/broker/monitor/sample.ts'
import { Webhook } from '../../../src/broker/monitor/webhook.ts'
import { ExpiryLog } from '../../../src/broker/partitions/expiry-log.ts'
import { createMetrics, ThreadCounters } from '../../../src/runtime/metrics/metrics.ts'
import { Receiver } from './receiver.ts'

const config = brokerConfig()
const sender = { clusterId: 'c', clusterName: 'default', broker: 'b1' }
const minuteMs = 60_000

/** Returns a function that evaluates a sample at a minute, and returns what is sent. */
function evaluating (): (minute: number, sample: Sample, isController?: boolean) => string[] {
  const evaluator = new Evaluator(config, sender)
  return (minute, sample, isController = true) =>
    evaluator.evaluate(sample, { wallMs: 0, monotonicMs: minute * minuteMs, isController, silences: [] })
      .toSend.map(({ rule, endsAtMs }) => `${minute} ${rule} ${endsAtMs < 0 ? 'firing' : 'resolved'}`)
}

function down (...brokers: string[]): Sample {
  const sample = new Sample()
  sample.measured('isDown.broker', 'behind.broker')
  for (const broker of brokers) sample.set('isDown.broker', 1, broker)
  return sample
}

const minutes = (count: number, step = 1): number[] => Array.from({ length: count / step }, (_, at) => at * step)

t.test('a long rolling restart raises no alert, because each broker has its own time', async t => {
  const evaluate = evaluating()
  t.same(minutes(40).flatMap(minute => evaluate(minute, down(`b${Math.floor(minute / 4)}`))), [])
})

t.test('a new controller sends a firing alert once, then hourly, and resolves it', async t => {
  const evaluate = evaluating()
  const sent = minutes(100).flatMap(minute => {
    const isElection = minute === 9 || minute === 30
    return evaluate(minute, isElection ? new Sample() : minute < 80 ? down('b3') : down(), minute >= 10)
  })
  t.same(sent, ['10 BrokerDown firing', '70 BrokerDown firing', '80 BrokerDown resolved'])
})

function buried (...tubes: string[]): Sample {
  const sample = new Sample()
  sample.measured('tube.buried')
  for (const tube of tubes) sample.set('tube.buried', 1, tube)
  return sample
}

/** Each round branches off earlier than those before it, and so is due half of the places. */
const ofBank = (count: number, round = 0): string[] =>
  Array.from({ length: count }, (_, at) => `bank-${'x'.repeat(40 - round)}-${at}`)

t.test('the alerts of one prefix neither hide nor resolve those of another, and are bounded', async t => {
  const open = (): Evaluator => new Evaluator({ ...config, alertsForMs: 0 }, sender)
  let evaluator = open()
  const moment = { wallMs: 0, monotonicMs: 0, isController: true, silences: [] }
  const evaluate = (sample: Sample): Alert[] => evaluator.evaluate(sample, moment).changed
  const flood = ofBank(150)
  t.match(evaluate(buried(...flood)).slice(100), [{ resource: 'cluster', subject: '', summary: /to 50 more tubes/ }])
  t.match(evaluate(buried(...flood, 'shop-mail')), [{ subject: 'shop-mail', endsAtMs: -1 }])

  for (let round = 1; round < 40; round++) {
    flood.unshift(...ofBank(150, round))
    t.notOk(evaluate(buried(...flood, 'shop-mail')).some(({ endsAtMs }) => endsAtMs >= 0))
  }
  t.equal(evaluator.saved.firing.length, 1000)
  const { saved } = evaluator
  evaluator = open()
  evaluator.restore(saved, 0)
  t.notOk(evaluate(buried(...flood, 'shop-mail')).some(({ endsAtMs }) => endsAtMs >= 0), 'nor does a restart')
  evaluate(buried('shop-mail'))
  t.same(evaluator.saved.firing.map(({ alert }) => alert.subject), ['shop-mail'])
})

t.test('a job keeps its alert when a new leader counts its age anew', async t => {
  const evaluate = evaluating()
  const sent = ([[600, 0], [1, 1], [1, 0]] as const).flatMap(([seconds, mayBeOlder], minute) => {
    const sample = new Sample()
    sample.set('tube.oldestReady', seconds, 'mail')
    sample.set('mayBeOlder.tube', mayBeOlder, 'mail')
    return evaluate(minute, sample)
  })
  t.same(sent, ['0 JobsWaiting firing', '2 JobsWaiting resolved'])
})

t.test('a group whose coordinator has not responded keeps its alert', async t => {
  const evaluate = evaluating()
  const [lost, unread, gone] = [new Sample(), new Sample(), new Sample()]
  for (const sample of [lost, unread, gone]) sample.measured('lost.group')
  lost.set('lost.group', 1, 'g')
  unread.unread.add('group')
  t.same([lost, unread, gone].flatMap((sample, minute) => evaluate(minute, sample)), [
    '0 UnfinishedMessagesDeleted firing',
    '2 UnfinishedMessagesDeleted resolved'
  ])
})

t.test('a summary escapes the name that the subject keeps', async t => {
  const [sample, name] = [new Sample(), 'a\n\x1b\u009b\u202e']
  sample.set('lost.group', 1, name)
  const moment = { wallMs: 0, monotonicMs: 0, isController: true, silences: [] }
  const [sent] = new Evaluator(config, sender).evaluate(sample, moment).toSend
  t.equal(sent!.subject, name)
  t.match(sent!.summary, 'Group a\\u{a}\\u{1b}\\u{9b}\\u{202e} has')
})

t.test('lag', async t => {
  /**
   * The producer writes 1000 messages a minute, and `burst` more at minute 20.
   * @param leftAt  the minute from which the group has had no member and no commit
   */
  const alertsOf = async (leftAt: number, committedAt: (minute: number) => number, burst = 0): Promise<string[]> => {
    const [evaluate, tracker, sent] = [evaluating(), new LagTracker(lagStepMs(config)), [] as string[]]
    let before: Offsets | undefined
    for (const minute of minutes(60, 0.5)) {
      const end = 1000 * minute + (minute >= 20 ? burst : 0)
      const committed = Math.max(0, Math.min(end, committedAt(minute)))
      const topics = [{ topic: 'a', partitions: [{ index: 0, committed, end, lag: end - committed }] }]
      const monotonicMs = minute * minuteMs
      const activity = { members: Number(minute < leftAt), idleMs: Math.max(0, minute - leftAt) * minuteMs }
      const groups = await tracker.read([{ groupId: 'g', ...activity, topics }], monotonicMs, () => undefined)
      const sample = new Sample()
      sampleOffsets(sample, before, before = { monotonicMs, groups, orderedEnds: new Map() })
      sent.push(...evaluate(minute, sample))
    }
    return sent
  }
  t.same(await alertsOf(Infinity, minute => 1000 * minute - 3000), [], 'a steady lag')
  t.same(
    await alertsOf(Infinity, minute => 1000 * minute + 2000 * Math.max(0, minute - 20), 100_000),
    [],
    'a burst that drains'
  )
  t.same(await alertsOf(-24 * 60, () => 0), [], 'an abandoned group')
  t.same(await alertsOf(Infinity, minute => minute < 40 ? 0 : Infinity), [
    '20 GroupLagRising firing',
    '40 GroupLagRising resolved'
  ])
  t.same(await alertsOf(Infinity, minute => 500 * minute), ['20 GroupLagRising firing'], 'a slow consumer')
  t.same(await alertsOf(0, () => 0), ['20 GroupLagRising firing'], 'all consumers have died')
})

t.test('unread messages on a quiet topic', async t => {
  /** The offsets 10 to 99 arrive at minute 1, and retention deletes them at minute 101. */
  const alertsOf = async (group: Partial<GroupOffsets>, firstMessage = 10): Promise<string[]> => {
    const [evaluate, tracker, sent] = [evaluating(), new LagTracker(lagStepMs(config)), [] as string[]]
    const found = { offset: firstMessage, atMs: firstMessage < 100 ? minuteMs : NaN }
    const log = { hasTime: () => true, firstMessage: async () => found, retentionMs: () => 100 * minuteMs }
    let before: Offsets | undefined
    for (const minute of minutes(110)) {
      const [start, end] = [minute < 101 ? 0 : 100, minute < 1 ? 10 : 100]
      const partitions = [{ index: 0, committed: 10, start, end, lag: end - Math.max(10, start) }]
      const read = [{ groupId: 'g', members: 1, idleMs: 0, topics: [{ topic: 'a', partitions }], ...group }]
      const monotonicMs = minute * minuteMs
      const groups = await tracker.read(read, monotonicMs, () => undefined, log)
      const sample = new Sample()
      sampleOffsets(sample, before, before = { monotonicMs, groups, orderedEnds: new Map() })
      sent.push(...evaluate(minute, sample))
    }
    return sent
  }
  const loss = [
    '52 UnreadMessagesExpiring firing',
    '101 UnreadMessagesExpiring resolved',
    '101 UnfinishedMessagesDeleted firing'
  ]
  const stalled = ['20 GroupLagRising firing', loss[0], '80 GroupLagRising firing', '101 GroupLagRising resolved']
  t.same(await alertsOf({}), [...stalled, ...loss.slice(1)])
  t.same(await alertsOf({ members: 0, idleMs: Infinity }), loss, 'an abandoned group')
  t.same(await alertsOf({ isOrdered: false }), loss, 'a share group may have postponed them')
  t.same(await alertsOf({}, 100), [], 'the markers of transactions are no messages')
})

t.test('the eviction of a group raises an alert for an hour', async t => {
  const [evaluate, own] = [evaluating(), new ThreadCounters(createMetrics(1), 0)]
  const read = (minute: number) => ({
    monotonicMs: minute * minuteMs,
    totals: totalsOf([own]),
    topics: new Map(),
    cpuSeconds: 0
  })
  const sent = minutes(70).flatMap(minute => {
    const [sample, before] = [new Sample(), read(minute - 1)]
    if (minute === 5) new ExpiryLog({} as Logger, own, () => undefined).evicted('g', [])
    sampleBroker(sample, before, read(minute), 0)
    return evaluate(minute, sample).filter(line => line.includes('GroupsEvicted'))
  })
  t.same(sent, ['5 GroupsEvicted firing', '65 GroupsEvicted resolved'])
})

const alert: Alert = {
  fingerprint: 'f',
  rule: 'GroupLagRising',
  severity: 'warning',
  resource: 'group',
  subject: '<!channel>\n',
  broker: '',
  summary: 'Group <!channel> lags',
  remedy: 'Look.',
  startsAtMs: 0,
  endsAtMs: -1
}

async function webhookOf (t: Test, entry: Partial<WebhookEntry> = {}) {
  const receiver = await Receiver.open(t)
  const time = { ms: 0 }
  const logged: string[] = []
  const log = (...line: unknown[]): number => logged.push(JSON.stringify(line))
  const webhook = new Webhook(
    { name: 'ops', url: `${receiver.url}/token`, ...entry },
    {
      config,
      sender,
      clock: { wallMs: () => time.ms, monotonicMs: () => time.ms },
      logger: { info: log, warn: log, error: log } as unknown as Logger,
      stop: new AbortController().signal
    }
  )
  return { receiver, time, logged, webhook }
}

t.test('a request is signed with the secret of a file that a Windows editor saved', async t => {
  const folder = t.testdir({ secret: '\ufeffkey\r\n' })
  const { receiver, webhook } = await webhookOf(t, { secret_file: join(folder, 'secret') })
  await webhook.send([alert])
  const { headers, text } = receiver.requests[0]!
  const digest = createHmac('sha256', 'key').update(`${headers['x-ringmq-timestamp']}.${text}`).digest('hex')
  t.equal(headers['x-ringmq-signature'], `sha256=${digest}`)
  t.match(JSON.parse(text), {
    version: '4',
    status: 'firing',
    commonLabels: { alertname: 'GroupLagRising', consumergroup: alert.subject },
    alerts: [{ startsAt: '1970-01-01T00:00:00.000Z', endsAt: '0001-01-01T00:00:00Z', fingerprint: 'f' }]
  })
})

t.test('one of two alerts of a rule is resolved, and the group of the other stays open', async t => {
  const { receiver, webhook } = await webhookOf(t)
  await webhook.send([alert, { ...alert, subject: 'other', fingerprint: 'g' }])
  await webhook.send([{ ...alert, endsAtMs: 5 }])
  const bodies = receiver.requests.map(({ text }) => JSON.parse(text))
  const incidents = new Map(bodies.map(({ groupKey, status }) => [groupKey, status]))
  t.strictSame([...incidents.values()], ['resolved', 'firing'])
})

t.test('a failed request is retried with the newest state, for an hour, and follows no redirect', async t => {
  const { receiver, webhook, time, logged } = await webhookOf(t)
  receiver.status = 307
  await webhook.send([alert])
  await webhook.send([{ ...alert, endsAtMs: 5 }])
  t.same(receiver.requests.map(({ path }) => path), ['/token'])
  t.match(webhook.status, { waiting: 1, error: /307/ })
  receiver.status = 200
  time.ms += 59 * minuteMs
  await webhook.send([])
  t.same([receiver.alerts().map(({ status }) => status), webhook.status.error], [['resolved'], null])

  receiver.status = 500
  await webhook.send([alert])
  time.ms += 60 * minuteMs
  await webhook.send([])
  t.equal(webhook.status.waiting, 0)
  t.match(logged.at(-1), /gave up/)
  t.notMatch(logged.join(), /token/)
})

t.test('Slack gets names as text, and a heartbeat no alerts', async t => {
  const slack = await webhookOf(t, { format: 'slack' })
  await slack.webhook.send([alert])
  t.equal(
    JSON.parse(slack.receiver.requests[0]!.text).text,
    'RingMQ default: GroupLagRising (warning)\n[FIRING] Group &lt;!channel&gt; lags\nLook.'
  )
  const { receiver, webhook, time } = await webhookOf(t, { format: 'heartbeat' })
  for (; time.ms <= 2 * minuteMs; time.ms += 10_000) await webhook.send([alert])
  t.same(receiver.requests.map(({ text }) => JSON.parse(text).status), ['alive', 'alive', 'alive'])
})

t.test('no log line and no error shows the address or the secret of a webhook', async t => {
  const entry = { name: 'ops', url: 'https://127.0.0.1/token', secret: 'token' }
  t.same(changedSettings(brokerConfig({ alertsWebhooks: [entry] })), { 'alerts.webhooks': '[hidden]' })
  for (const wrong of [entry.url, entry, [{ ...entry, url: 'token' }], [entry, entry], [{ [entry.url]: 'x' }]]) {
    t.throws(() => brokerConfig({ alertsWebhooks: wrong }), { message: /^alerts\.webhooks(?!.*token)/s })
  }
})

t.test('silences are bounded, expire, and are part of snapshots', async t => {
  const state = new MetadataState([])
  const add = (id: string, startsAtMs = 0): number => {
    const silence = { id, rule: '', subject: '', comment: '', author: '', startsAtMs, endsAtMs: startsAtMs + 10 }
    const { records, errorCode } = decideSilence(silence, state)
    for (const record of records) state.apply(record)
    return errorCode
  }
  for (let at = 0; at < 200; at++) add(`s${at}`)
  t.same([add('more') === 0, add('s0') === 0, state.silences.length], [false, true, 200])
  add('later', 10)
  const loaded = new MetadataState([])
  loaded.load(state.clone().tables())
  t.same(loaded.silences.map(({ id }) => id), ['later'])
})
