/**
 * The operator who errs. Each mistake lasts while messages are written and the local retention is due.
 *
 * A broker that cannot use the cluster's store must report a problem, and give way if that lasts. A lost object must be
 * stored again at the next check if a copy exists, and be reported otherwise.
 */
import { metrics } from '../../../src/runtime/metrics/metrics.ts'
import type { BrokerConfig } from '../../../src/config/config.ts'
import { describeLogDirs } from '../../../src/protocol/apis/describe-log-dirs.ts'
import type { SimBroker } from '../sim-broker.ts'
import { type AccessFault, bucketUrl, folderUrl } from './bucket.ts'
import { existenceCheckMs } from './copies.ts'
import { leaveOpen } from './drills.ts'
import { runningReplicas, type TieredTopic } from './tiered-topic.ts'

/** Makes a mistake, and returns its correction. */
type Make = (topic: TieredTopic, broker: SimBroker) => Promise<() => Promise<void>>

/** Longer than a message needs to be uploaded and to leave the disks. */
const mistakeMs = 3000
const rounds = 3
/** The longest time until a replica that can use the store has taken over. */
const givingWayMs = 60_000

const showsProblem = (broker: SimBroker): boolean => broker.metric(metrics.archiveProblems) > 0

async function restart (topic: TieredTopic, broker: SimBroker, meanwhile: () => unknown): Promise<void> {
  await topic.until('the broker runs', () => broker.accept !== undefined)
  if (topic.admin.client.below(4) === 0) broker.kill()
  else await new Promise<void>(resolve => broker.stop(resolve))
  await meanwhile()
  broker.start()
}

const withSettings =
  (wrong: (right: BrokerConfig, isAlone: boolean) => Partial<BrokerConfig>): Make => async (topic, broker) => {
    const right = broker.config
    const startWith = (settings: Partial<BrokerConfig>): Promise<void> =>
      restart(topic, broker, () => {
        broker.configure(settings)
        // A single broker has no other to disagree with. Only the grace protects its history.
        if (topic.stage.shape.apart) topic.judge.agreeOn(broker.config)
      })
    await startWith(wrong(right, topic.stage.shape.apart))
    return () => startWith(right)
  }

/** Among other brokers, the wrong file lacks the grace too. */
const withDefault = (limit: Partial<BrokerConfig>): Make =>
  withSettings(({ archiveGraceMs }, isAlone) => ({ ...limit, archiveGraceMs: isAlone ? archiveGraceMs : 0 }))

const withAccess = (fault: AccessFault, restarts: { first: boolean, last: boolean }): Make => async (topic, broker) => {
  const change = async (needsRestart: boolean, apply: () => void): Promise<void> =>
    needsRestart ? await restart(topic, broker, apply) : apply()
  await change(restarts.first, () => broker.storeFaults.push(fault))
  return () => change(restarts.last, () => broker.storeFaults.pop())
}

const shown = (make: Make): Make => async (topic, broker) => {
  const correct = await make(topic, broker)
  return async () => {
    await topic.until('a problem is shown', () => showsProblem(broker))
    await correct()
  }
}

/** The store has been moved, and one broker gets its old place, which has all markers and the older history. */
const useOldCopy: Make = async (topic, broker) => {
  const archiveStore = `${broker.config.archiveStore}-old`
  topic.judge.bucket.copyTo(archiveStore)
  // To a single broker, a copy is as good as the store while it lacks nothing that has left the disk.
  const { end, history: { group } } = topic
  do await upload(topic)
  while (topic.stage.shape.apart && runningReplicas(group)[0]!.log.visibleStart <= end)
  return await withSettings(() => ({ archiveStore }))(topic, broker)
}

const removeCheckpoint: Make = async (topic, broker) => {
  const { directory } = topic.history.group.replicas.get(broker.number)!.log
  await restart(topic, broker, () => broker.disk.remove(`${directory}/checkpoint`))
  return async () => {}
}

/** @param isLocal  whether the object is a new one, whose messages every replica has */
const loseObject = (ending: '.log' | '.json', isLocal: boolean): Make => async topic => {
  const { judge, history, end, admin: { client } } = topic
  if (isLocal) {
    await topic.configure({ 'local.retention.ms': -2, 'local.retention.bytes': -2 })
    await upload(topic)
    // Each replica has time to find the objects before one is lost.
    await topic.stage.sleep(300)
  }
  const objects = judge.copies.objectsOf(history).filter(({ name }) => name.endsWith(ending))
  const object = client.pick(...objects.filter(object => !isLocal || object.end > end))
  if (object !== undefined) judge.copies.lose(history, object)
  if (isLocal) await topic.stage.sleep(existenceCheckMs).then(() => topic.enable())
  return () => recoverObject(topic)
}

/** Runs `ringmq archive check`. The operator puts back only a chunk that no replica has. */
async function recoverObject (topic: TieredTopic): Promise<void> {
  const { stage, judge: { copies }, history: { group } } = topic
  const { missing } = copies
  if (missing === undefined) return
  await topic.write(1)
  for (const { broker } of group.replicas.values()) {
    const check = () =>
      topic.admin.insist(stage.brokers[broker - 1]!, describeLogDirs, 4, { topics: null, checkStep: 'start' })
    while (!(await check()).results[0]?.topics.some(({ partitions }) => partitions[0]!.check)) await stage.sleep(100)
  }
  if (missing.name.endsWith('.json') || group.replicas.values().some(({ log }) => log.visibleStart <= missing.start)) {
    return await topic.until('the lost object is stored again', () => copies.missing === undefined)
  }
  await topic.until('the loss is shown', () => copies.missing === undefined || showsProblem(stage.leader))
  await topic.readAll(0, missing.end)
  await copies.putBack()
  await topic.readAll()
  stage.count('chunks-put-back')
}

const mistakes = {
  'shorter-default': withDefault({ logRetentionMs: 1000 }),
  'smaller-default': withDefault({ logRetentionBytes: 500 }),
  'other-store': shown(withSettings(({ archiveStore }) => ({
    archiveStore: archiveStore === bucketUrl ? folderUrl : bucketUrl
  }))),
  'other-prefix': shown(withSettings(({ archiveStore }) => ({ archiveStore: `${archiveStore}/other` }))),
  'old-copy': shown(useOldCopy),
  'wrong-key': shown(withAccess('wrong-key', { first: true, last: true })),
  'read-only-key': withAccess('read-only-key', { first: true, last: true }),
  'missing-mount': shown(withAccess('unmounted', { first: true, last: false })),
  'lost-mount': shown(withAccess('unmounted', { first: false, last: false })),
  'removed-checkpoint': removeCheckpoint,
  'lost-chunk': loseObject('.log', false),
  'lost-index': loseObject('.json', false),
  'lost-local-chunk': loseObject('.log', true),
  'lost-local-index': loseObject('.json', true)
} satisfies Record<string, Make>
export type Mistake = keyof typeof mistakes

export interface Circumstances {
  /** Whether some broker is killed during each mistake. */
  readonly kills?: boolean
  /** Whether a mistake hits any replica, and leadership is left alone. Otherwise its broker is asked to lead. */
  readonly hitsAny?: boolean
  /** Whether the history begins with an aborted transaction that spans several chunks. */
  readonly aborts?: boolean
  /** Whether the first mistake lasts until all is uploaded and read in spite of it. That needs several replicas. */
  readonly lasts?: boolean
}

async function upload (topic: TieredTopic): Promise<void> {
  await topic.write(3)
  await topic.until('all is uploaded', () => topic.history.rows.at(-1)?.end === topic.end, givingWayMs)
}

/** Returns the drill that makes these mistakes, one after the other. */
export function erring (names: readonly Mistake[], { kills, hitsAny, aborts, lasts }: Circumstances = {}) {
  return async (topic: TieredTopic): Promise<void> => {
    const { stage, history: { group }, admin: { client } } = topic
    if (aborts) await (await leaveOpen(topic, 2))()
    for (const [index, name] of names.entries()) {
      for (let left = client.pick(1, 2); left > 0; left--) await upload(topic)
      await stage.sleep(client.pick(0, 1500))
      const broker = hitsAny ? stage.brokers[client.pick(...runningReplicas(group)).broker - 1]! : stage.leader
      stage.world.note(name, broker.number, () => '')
      stage.count(name)
      const correct = await mistakes[name](topic, broker)
      const killedIn = kills ? client.below(rounds) : -1
      for (let round = 0; round < rounds; round++) {
        await topic.write(2)
        if (!hitsAny && stage.leader !== broker) await stage.offerLead(broker)
        await topic.fetch(client.below(topic.end))
        await stage.sleep(mistakeMs / rounds)
        if (round === killedIn) stage.strike('kill', client.pick(...stage.brokers))()
      }
      if (lasts && index === 0 && topic.judge.copies.missing === undefined) {
        await upload(topic)
        await topic.readAll()
      }
      await correct()
      stage.world.note('corrected', broker.number, () => name)
    }
  }
}
