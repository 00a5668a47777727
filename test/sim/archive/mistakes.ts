/**
 * The operator who errs. Each mistake lasts while messages are written and the local retention is due.
 *
 * - MistakeIsShown: a broker that cannot use the cluster's store reports a problem until that is corrected.
 */
import { metrics } from '../../../src/base/metrics/metrics.ts'
import type { BrokerConfig } from '../../../src/config/config.ts'
import type { SimBroker } from '../sim-broker.ts'
import { type AccessFault, bucketUrl, folderUrl } from './bucket.ts'
import { lookMs } from './copies.ts'
import { runningReplicas, type TieredTopic } from './tiered-topic.ts'

/** Makes a mistake, and returns its correction. */
type Make = (topic: TieredTopic, broker: SimBroker) => Promise<() => Promise<void>>

/** Longer than a message needs to be uploaded and to leave the disks. */
const mistakeMs = 3000
const rounds = 3

async function restart (topic: TieredTopic, broker: SimBroker, meanwhile: () => unknown): Promise<void> {
  await topic.until('the broker runs', () => broker.accept !== undefined)
  if (topic.admin.client.below(4) === 0) broker.kill()
  else await new Promise<void>(resolve => broker.stop(resolve))
  await meanwhile()
  broker.start()
}

const withSettings = (wrong: (right: BrokerConfig) => Partial<BrokerConfig>): Make => async (topic, broker) => {
  const right = broker.config
  const startWith = (settings: Partial<BrokerConfig>): Promise<void> =>
    restart(topic, broker, () => {
      broker.configure(settings)
      // A single broker has no other to disagree with. Only the grace protects its history.
      if (topic.stage.shape.apart) topic.judge.agreeOn(broker.config)
    })
  await startWith(wrong(right))
  return () => startWith(right)
}

const withAccess = (fault: AccessFault, restarts: { first: boolean, last: boolean }): Make => async (topic, broker) => {
  const change = async (needsRestart: boolean, apply: () => void): Promise<void> =>
    needsRestart ? await restart(topic, broker, apply) : apply()
  await change(restarts.first, () => broker.storeFaults.push(fault))
  return () => change(restarts.last, () => broker.storeFaults.pop())
}

const shown = (make: Make): Make => async (topic, broker) => {
  const correct = await make(topic, broker)
  return async () => {
    await topic.until('a problem is shown', () => broker.metric(metrics.archiveProblems) > 0)
    await correct()
  }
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
  if (isLocal) await topic.stage.sleep(lookMs).then(() => topic.enable())
  return () => judge.copies.putBack()
}

const mistakes = {
  'shorter-default': withSettings(() => ({ logRetentionMs: 1000 })),
  'smaller-default': withSettings(() => ({ logRetentionBytes: 500 })),
  'other-store': shown(withSettings(({ archiveStore }) => ({
    archiveStore: archiveStore === bucketUrl ? folderUrl : bucketUrl
  }))),
  'other-prefix': shown(withSettings(({ archiveStore }) => ({ archiveStore: `${archiveStore}/other` }))),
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
}

async function upload (topic: TieredTopic): Promise<void> {
  await topic.write(3)
  await topic.until('all is uploaded', () => topic.history.rows.at(-1)?.end === topic.end)
}

/** Returns the drill that makes these mistakes, one after the other. */
export const erring =
  (names: readonly Mistake[], { kills, hitsAny }: Circumstances = {}) => async (topic: TieredTopic): Promise<void> => {
    const { stage, history: { group }, admin: { client } } = topic
    for (const name of names) {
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
      await correct()
      stage.world.note('corrected', broker.number, () => name)
    }
  }
