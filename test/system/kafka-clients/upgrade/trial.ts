/**
 * Three brokers of 0727fdaa stop and start on this version while consumers wait, and no consumer may skip or repeat a
 * message. The upgrade lowers the end offsets of partitions that end with hidden batches.
 *
 * Each client has four groups: one that always runs and one that stops and resumes, on a topic that keeps its messages
 * and on one that retention empties. A new message would conceal a wrong offset, so the partitions rest for different
 * parts of the trial.
 */
import type { Test } from 'tap'
import { projectRoot } from '../../../support/folders.ts'
import { featureRange } from '../../../../src/protocol/domain/versions.ts'
import { ClusterClient, sleep } from '../../../support/cluster-client.ts'
import { openRelease } from '../../../compat/0.2.0/release.ts'
import { importBridge } from '../../../compat/kit/installation.ts'
import { commit, fetchAt, levelsOf } from '../../../compat/kit/offsets.ts'
import { longSilence, quickRetention, withThresholds } from '../../../compat/kit/thresholds.ts'
import { prepareCluster, sizeFlags, startAll, untilHealthy, waitMsMax } from '../../../trials/security/stage.ts'
import { Group, type GroupClient } from './group.ts'
import { sdkClient } from './sdk.ts'
import { endings, Topic } from './topic.ts'

export interface TrialOptions {
  /** The SDK takes part too. */
  readonly clients: readonly GroupClient[]
  /** Rounds differ in the groups' isolation levels, the partitions' endings and the time of retention. */
  readonly round: number
  /** A short round rests briefly, and its brokers check retention every second. */
  readonly isShort: boolean
}

/** The partitions, by when they get messages between the first write and the last. */
const written = { always: 0, beforeUpgrade: 1, afterUpgrade: 2, never: 3 }
const allPartitions = Object.values(written)

async function each<T> (items: readonly T[], act: (item: T) => Promise<unknown>): Promise<void> {
  await Promise.all(items.map(act))
}

export async function upgradeTrial (t: Test, { clients, round, isShort }: TrialOptions): Promise<void> {
  const release = openRelease()
  let root = release.root
  const cluster = await prepareCluster(t, 3, {
    // A stopping broker hands its partitions over, so short timeouts would only cause elections on a busy machine.
    flags: [...sizeFlags(isShort), '--raft-rtt-millisecond', '200'],
    each: () => ({
      root,
      env: isShort ? withThresholds([quickRetention, ...root === release.root ? [longSilence] : []]) : {}
    })
  })
  const brokers = cluster.addresses
  const sdk = new (await importBridge()).client.RingMQ({ brokers, timeout: waitMsMax })
  const raw = new ClusterClient({ addresses: brokers, answerMs: 30_000 })
  const topicNamed = (name: string): Topic => new Topic({ cluster, sdk, raw }, name, allPartitions.length)
  const [kept, expiring] = [topicNamed('kept'), topicNamed('expiring')]
  const topics = [kept, expiring]
  const groupsOf = (isSwapped: boolean): Group[] =>
    [...clients, sdkClient].flatMap(client => [
      new Group(client, kept, { reset: 'none', isolation: isSwapped ? 'read_uncommitted' : 'read_committed' }),
      new Group(client, expiring, { reset: 'latest', isolation: isSwapped ? 'read_committed' : 'read_uncommitted' })
    ])
  const [waiting, resuming] = [groupsOf(round % 2 === 1), groupsOf(round % 2 === 0)]
  const groups = [...waiting, ...resuming]
  t.teardown(async () => {
    await each(groups, group => group.stop())
    await Promise.all([sdk.close(), raw.close()])
  })

  /** Gives the consumers time to fetch from partitions that have nothing new. */
  const rest = async (): Promise<void> => await sleep(isShort ? 300 : 5000)
  const settle = async (level: number): Promise<void> => {
    await untilHealthy(cluster, async address => await (await fetch(`http://${address}/cluster/status`)).json(), level)
    await cluster.eventually(
      `all brokers are at level ${level}`,
      waitMsMax,
      async () => (await levelsOf(raw, brokers)).every(found => found === level)
    )
  }
  let writes = round
  const write = async (...partitions: number[]): Promise<void> => {
    await each(partitions, async partition => {
      await kept.write(partition, endings[(writes + partition) % endings.length]!)
      // A group that has not committed past a marker is out of range once retention removes it, in Kafka too.
      await expiring.write(partition, 'plain')
    })
    writes++
    await each(waiting, group => group.catchUp(sdk.admin()))
  }
  const resume = async (): Promise<void> =>
    await each(resuming, async group => {
      await group.start(brokers)
      await group.catchUp(sdk.admin())
      await rest()
      await group.stop()
    })
  /**
   * In 0727fdaa, retention moves the start past hidden batches, and its brokers then reject the offsets before them.
   * That affects kafkajs even while it runs, because it returns to its committed offsets after each leader change. It
   * commits the offsets of hidden batches only together with a message, of any partition.
   */
  const commitPastHidden = async (): Promise<void> => {
    const group = waiting.find(({ id }) => id.startsWith(`kafkajs-${expiring.name}`))
    if (group === undefined) return
    await cluster.eventually(`${group.id} has committed the end offsets`, waitMsMax, async () => {
      await expiring.write(written.always, 'plain')
      await each(waiting, group => group.catchUp(sdk.admin()))
      const { offsets } = (await sdk.admin().getGroupInfo(group.id))!
      return (await expiring.bounds()).every(({ end }, partition) => offsets[partition]!.offset === end)
    })
  }
  const rotate = async (turn: number): Promise<void> => {
    await each(topics, topic => topic.rotateLeaders(turn))
    await rest()
  }
  /** Every replica, as the leader, reports the same ends and accepts them as positions. */
  const checkEnds = async (when: string): Promise<void> => {
    for (const turn of cluster.nodes.keys()) {
      await rotate(turn)
      for (const topic of topics) {
        const bounds = await topic.bounds()
        const found = await Promise.all(
          bounds.map(async ({ stable, end }, partition) => ({
            stable,
            end,
            bytesAfter: (await fetchAt(raw, topic.places[partition]!, end))?.length
          }))
        )
        const expected = topic.ends.map(end => ({ stable: end, end, bytesAfter: 0 }))
        t.strictSame(found, expected, `${when}, turn ${turn}: ${topic.name} ends at ${topic.ends.join(', ')}`)
      }
    }
  }

  await startAll(cluster)
  await settle(release.level)
  await each(topics, ({ name }) => sdk.admin().createTopic({ name, partitions: allPartitions.length, replicas: 3 }))
  // The first search for a coordinator creates the topic of the groups.
  await sdk.admin().getGroupInfo(groups[0]!.id)
  await each(groups, ({ id, topic }) => each(topic.places, place => commit(raw, id, place, 0)))
  await each(waiting, group => group.start(brokers))
  await write(...allPartitions)

  for (const turn of [0, 1]) {
    await write(written.always, written.beforeUpgrade)
    await rotate(turn + 1)
    if (turn === (round >> 1) % 2) {
      await commitPastHidden()
      await resume()
      await expiring.expire()
      await expiring.rotateLeaders(turn + 2)
    }
  }

  const { end } = (await kept.bounds()).find(({ end }, partition) => end > kept.ends[partition]!) ?? {}
  t.ok(end, "the release's end offsets include hidden batches")
  await each(cluster.nodes, async ({ index, name }) => {
    t.equal((await cluster.stop(index)).exit.code, 0, `${name} stops cleanly`)
  })
  await rest()
  root = projectRoot
  await startAll(cluster)
  await settle(featureRange.max)

  await cluster.eventually('the end offsets have fallen', waitMsMax, async () => {
    for (const topic of topics) {
      const bounds = await topic.bounds()
      if (bounds.some(({ start, end }, partition) => end !== Math.max(start, topic.ends[partition]!))) return false
    }
    return true
  })
  t.pass(`the cluster is at level ${featureRange.max}`)
  // In 0727fdaa, retention moves the start past hidden batches, and so past stopped groups that have read everything.
  // They move to the start that one leader reports now, which must stay valid under all others.
  for (const [partition, { start }] of (await expiring.bounds()).entries()) {
    expiring.ends[partition] = Math.max(start, expiring.ends[partition]!)
    await each(resuming.filter(({ topic }) => topic === expiring), async ({ id }) => {
      const { offset } = (await sdk.admin().getGroupInfo(id))!.offsets[partition]!
      if (offset < start) await commit(raw, id, expiring.places[partition]!, start)
    })
  }
  await checkEnds('after the upgrade')
  await write(written.always, written.afterUpgrade)
  await resume()

  // From now on, retention must leave the stopped groups in range, even if a log ends with a hidden batch.
  await expiring.trim()
  await rotate(1)
  await expiring.expire()
  await checkEnds('after retention')
  await write(...allPartitions)
  await resume()
  await each(waiting, group => group.stop())
  for (const group of groups) group.check(t)
  t.comment(`${groups.length} groups received ${groups.flatMap(({ received }) => received).length} messages`)
}
