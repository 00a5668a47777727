/**
 * Draws a program from a seed. Each program uses only some of the features, and few topics, keys and names, so that
 * its steps meet each other.
 */
import { seededRandom } from '../../../src/base/prng.ts'
import {
  type Group,
  type Message,
  type Program,
  type Reaction,
  type Step,
  topicNames,
  type TopicSettings
} from './program.ts'

/** `conflict` stands for options that cannot all have their effect. */
const ofSending = [
  'delay',
  'cancel',
  'hold',
  'idempotency',
  'dedup',
  'partition',
  'crowd',
  'ordered',
  'conflict'
] as const
/** `policy` stands for `backOff`, `timeout`, `PermanentError`, `postpone` and a throw after a pause. */
const ofConsuming = ['pattern', 'latest', 'pause', 'seek', 'reset', 'restart', 'members', 'redrive', 'policy'] as const
const ofBoth = ['transaction', 'grow', 'delete'] as const
type Feature = typeof ofSending[number] | typeof ofConsuming[number] | typeof ofBoth[number]

/** An object from which the fields that are false or undefined are still to be removed. */
type Draft<T> = { [Name in keyof T]: T[Name] | false | undefined }
export const made = <T>(draft: Draft<T>): T =>
  Object.fromEntries(Object.entries(draft).filter(([, value]) => value !== false && value !== undefined)) as T

export function drawProgram (seed: number, without: readonly string[] = []): Program {
  const random = seededRandom(seed)
  const chance = (share: number): boolean => random.next() < share
  const below = (end: number): number => Math.floor(random.next() * end)
  const pick = <const T>(...choices: readonly T[]): T => choices[below(choices.length)]!
  const times = <T>(count: number, make: () => T): T[] => Array.from({ length: count }, () => make())
  const sendingShare = pick(0.1, 0.1, 0.35, 0.6)
  const used = new Set<Feature>([
    ...ofSending.filter(() => chance(sendingShare)),
    ...ofConsuming.filter(() => chance(0.7 - sendingShare)),
    ...ofBoth.filter(() => chance(0.45))
  ].filter(feature => !without.includes(feature)))
  const uses = (feature: Feature, share = 1): boolean => used.has(feature) && chance(share)
  const topics = topicNames.slice(0, pick(1, 1, 2, 2, 3))
  const name = (): string => pick('expiry', 'expiry', 'reminder')

  const drawTopic = (): TopicSettings =>
    made<TopicSettings>({
      partitions: pick(undefined, 2, 3),
      dedup: uses('dedup', 0.8) && pick('id', 'content'),
      hasDelayHeaders: uses('transaction', 0.8)
    })

  function drawGroup (): Group {
    const kind = pick('each', 'batch', 'transactional', 'retrying', 'retrying', 'retrying', 'share', 'share')
    const [isRetrying, isShare] = [kind === 'retrying', kind === 'share']
    const hasNewNames = (isRetrying || isShare) && uses('policy', 0.8)
    const hasRetryPolicy = isRetrying && (!hasNewNames || uses('conflict', 0.2))
    // Waits beyond the default maximum of 30 s get few retries, because virtual time is not free either.
    const waitMs = pick(500, 500, 4000, 4000, 12_000, 32_000)
    const hasCount = waitMs > 4000 || chance(0.5)
    const count = (): number => waitMs > 4000 ? 1 : below(4)
    return made<Group>({
      kind,
      topics: !isShare && uses('pattern') ? ['pattern', ...topics.slice(2)] : topics.slice(0, pick(1, 3, 3)),
      start: uses('latest', 0.9) && 'latest',
      groupProtocol: !isShare && chance(0.3) && 'consumer',
      maxMessages: !isShare && chance(0.2) && 2,
      concurrency: (isRetrying || isShare || kind === 'each') && chance(0.5) && 4,
      orderBy: (isShare || kind === 'each') && chance(0.7) && 'key',
      mode: isRetrying && chance(0.45) && 'wait',
      retries: hasCount && (hasNewNames || isRetrying) && count(),
      maxRetries: hasCount && hasRetryPolicy && uses('conflict', 0.3) && count(),
      backOff: hasNewNames && waitMs,
      isBackOffFixed: hasNewNames && chance(0.3),
      timeout: hasNewNames && chance(0.5) && 2000,
      initialDelay: hasRetryPolicy && chance(0.8) && waitMs,
      maxDelay: hasRetryPolicy && uses('conflict', 0.3) && 5000
    })
  }

  const drawReaction = (): Reaction =>
    uses('policy', 0.5) ? pick('permanent', 'postpone', 'hang', 'pause') : pick('throw', 'throw', 'slow-throw', 'slow')

  function drawMessage (): Message {
    const key = pick('anna', 'anna', 'ben', 'carl', undefined)
    const via = uses('transaction', 0.4) ? 'transaction' : uses('ordered', 0.5) && 'ordered'
    const cancel = uses('cancel', 0.3) && name()
    const release = (cancel === false || uses('conflict', 0.2)) && uses('hold', 0.2) && name()
    const isSignal = cancel !== false || release !== false
    const hold = !isSignal && uses('hold', 0.25) && pick(4500, 11_000)
    const hasDelay = isSignal || hold !== false ? !uses('conflict', 0.2) : uses('delay', 0.5) || uses('cancel', 0.4)
    const hasName = hold !== false || uses('idempotency', 0.5) || (hasDelay && uses('cancel', isSignal ? 0.1 : 0.8))
    return made<Message>({
      topic: pick(...topics),
      via,
      key,
      value: uses('dedup', 0.6) && pick('lamp', 'sofa'),
      partition: uses('partition', 0.25) && 0,
      delay: hasDelay && (isSignal ? pick(0, 0, 0, 2300) : pick(0, 700, 6700, 12_500)),
      [hasDelay && via === false ? 'delayName' : 'idempotencyKey']: hasName && name(),
      replace: hasDelay && (hasName || uses('conflict', 0.1)) && chance(0.25),
      hold,
      cancel,
      release,
      reactions: chance(0.4) && times(pick(1, 1, 2, 4), drawReaction)
    })
  }

  const groups = times(pick(1, 1, 2), drawGroup)

  function drawSteps (depth = 0): Step[] {
    const [group, topic] = [below(groups.length), pick(...topics)]
    const place = pick({}, { topic }, { topic }, { topic, partition: 0 })
    const sleep = (): Step => ({ do: 'sleep', ms: pick(10, 100, 1000, 1000, 3000, 9000) })
    const send = (): Step => ({ do: 'send', ...drawMessage() })
    const crowd = (): Step => {
      const messages = times(3, () => made<Message>({ ...drawMessage(), topic, reactions: undefined }))
      return { do: 'crowd', customers: 8, messages: messages.filter(({ via }) => via !== 'transaction') }
    }
    const cancel = (): Step => ({ do: 'cancel', topic, delayName: name() })
    const around = (first: Step, last: Step): Step[] => [
      first,
      ...times(depth === 0 ? below(5) : 0, () => drawSteps(1)).flat(),
      last
    ]
    const choices: Array<[feature: Feature | undefined, weight: number, draw: () => Step[]]> = [
      [undefined, 12, () => [send()]],
      [undefined, 7, () => [sleep()]],
      ['crowd', 1, () => [crowd()]],
      ['cancel', 1, () => [cancel()]],
      ['transaction', 2, () => [{ do: pick('commit', 'commit', 'abort') }]],
      ['pause', 2, () => around({ do: 'pause', group, ...place }, { do: 'resume', group, ...place })],
      ['pause', 1, () => [{ do: pick('pause', 'resume'), group, ...place }]],
      ['seek', 2, () => [{ do: 'seek', group, topic, partition: pick(0, 0, 1), index: pick(0, 0, 1, 9) }]],
      ['reset', 1, () => [{ do: 'stop', group }, { do: 'reset', group, topic }, { do: 'start', group }]],
      ['restart', 3, () => around({ do: 'stop', group }, { do: 'start', group })],
      ['members', 2, () => [{ do: pick('start', 'start', 'stop'), group }]],
      ['grow', 2, () => [{ do: 'grow', topic }]],
      ['delete', 2, () => [{ do: 'delete', topic }]],
      ['redrive', 2, () => [{ do: 'redrive', group, topic }]]
    ]
    return pick(
      ...choices.flatMap(([feature, weight, draw]) =>
        feature === undefined || uses(feature) ? times(weight, () => draw) : []
      )
    )()
  }

  const steps = [
    ...times(below(3), drawSteps).flat(),
    ...groups.map((_, group): Step => ({ do: 'start', group })),
    ...chance(0.7) ? [{ do: 'sleep', ms: 9000 } as const] : [],
    ...times(6 + below(16), drawSteps).flat()
  ]
  return { topics: Object.fromEntries(topics.map(topic => [topic, drawTopic()])), groups, steps }
}
