/** The clients that work on the tiered topic while faults happen. */
import { offsetQuery } from '../../../src/actors/partition/messages.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { fetch } from '../../../src/protocol/apis/fetch.ts'
import { offsetForLeaderEpoch } from '../../../src/protocol/apis/offset-for-leader-epoch.ts'
import { produce } from '../../../src/protocol/apis/produce.ts'
import { maxTimestampOf } from '../../../src/protocol/record/record-batch.ts'
import type { Caller } from '../clients/caller.ts'
import { entryAt } from '../group-view.ts'
import { runWriters } from '../groups/writers.ts'
import { nextOf, TieredTopic } from './tiered-topic.ts'

type Step = (caller: Caller, partition: number) => Promise<unknown>

/** Works until the faults have ended. */
export async function runWorkload (topic: TieredTopic): Promise<void> {
  const { stage } = topic
  const { pauseMs, changes, settings } = stage.shape.archive!
  const repeat = async (role: string, meanMs: number, step: Step): Promise<void> => {
    const caller = topic.connect(role)
    while (caller.client.topicId === '') await caller.refresh()
    for (await caller.pause(meanMs); !stage.isCalm; await caller.pause(meanMs)) {
      await step(caller, caller.client.pick(...stage.partitions))
    }
  }
  const interruptions = changes.filter(change => change === 'pause' || change === 'disable')
  const operate = async (): Promise<void> => {
    if (settings['remote.storage.enable'] === false) {
      await topic.admin.pause(1500)
      await topic.enable()
      topic.judge.count('late-enablings')
    }
    if (interruptions.length === 0) return
    await repeat('switcher', 2000, async caller => {
      await topic[caller.client.pick(...interruptions)]()
      await caller.pause(caller.client.pick(10, 800))
      await topic.enable()
    })
  }
  await Promise.all([
    runWriters(stage),
    operate(),
    repeat('writer', pauseMs, writer(topic)),
    repeat('reader', pauseMs, reader(topic, 0)),
    repeat('committed-reader', pauseMs, reader(topic, 1)),
    repeat('searcher', 2 * pauseMs, searcher(topic)),
    changes.includes('recreate') && repeat('recreator', 100, recreator(new TieredTopic(stage, topic.judge, 'brief'))),
    changes.includes('delete-records') && repeat('deleter', 1200, ({ client }, index) => {
      const { committed, committedEnd } = topic.historyOf(index).group
      // Tools delete up to the first message of some time, which often follows hidden batches.
      const base = committed[client.below(committed.length * 0.7)]?.base ?? 0
      return topic.deleteBefore(client.pick(base, base, base, client.below(committedEnd), committedEnd), index)
    })
  ])
}

const writer = (topic: TieredTopic): Step => async (caller, index) => {
  const { client } = caller
  const delayMs = client.random.next() < topic.stage.load.delayedShare ? client.pick(300, 3000, 2e9) : undefined
  const first = topic.record(delayMs === undefined ? [] : [{ key: 'ringmq-delay-ms', value: String(delayMs) }])
  const records = [first, ...Array.from({ length: client.below(3) }, () => topic.record())]
  const response = await caller.attempt(index, produce, 12, topic.produceRequest(index, { records }))
  if (response !== undefined && delayMs !== undefined && delayMs < 2e9) topic.delayed.push(first.value as string)
}

/** Reads all partitions of one broker at once, and rewinds at their ends. */
function reader (topic: TieredTopic, isolationLevel: number): Step {
  const positions = topic.stage.partitions.map(() => 0)
  return async (caller, chosen) => {
    const { client } = caller
    const isAny = client.below(4) === 0
    const server = isAny ? client.pick(...client.replicasOf(chosen)) : client.leaderOf(chosen)
    if (server === undefined) return await caller.refresh()
    const maxBytes = client.pick(1, 500, 16_384)
    const partitions = positions.flatMap((fetchOffset, index) => {
      const lastFetchedEpoch = entryAt(topic.historyOf(index).group.committed, fetchOffset - 1)?.term ?? -1
      const isThere = index === chosen || client.leaderOf(index) === server
      return isThere ? [{ index, fetchOffset, lastFetchedEpoch, partitionMaxBytes: maxBytes }] : []
    })
    const request = {
      maxWaitMs: client.pick(0, 100),
      minBytes: 1,
      maxBytes,
      isolationLevel,
      rackId: isAny ? 'far' : ''
    }
    const response = await caller.send(server, fetch, 12, { ...request, topics: [{ name: topic.name, partitions }] })
    const replies = response?.topics[0]?.partitions ?? []
    for (const reply of replies) {
      const { index, errorCode, logStartOffset, highWatermark } = reply
      if (errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) positions[index] = Math.max(0, logStartOffset)
      if (errorCode !== ErrorCode.NONE) continue
      const rewinds = positions[index]! >= highWatermark || client.below(5) === 0
      positions[index] = rewinds ? client.below(highWatermark / 2) : nextOf(reply) ?? positions[index]!
    }
    if (replies.length === 0 || replies.some(({ errorCode }) => errorCode !== ErrorCode.NONE)) await caller.refresh()
  }
}

export const searcher = (topic: TieredTopic): Step => async (caller, index) => {
  const { client } = caller
  const entry = client.pick(...topic.historyOf(index).group.committed.filter(({ control }) => !control))
  if (entry === undefined) return
  if (client.below(6) === 0) {
    const topics = [{ name: topic.name, partitions: [{ index, leaderEpoch: entry.term }] }]
    return await caller.attempt(index, offsetForLeaderEpoch, 4, { topics })
  }
  const near = maxTimestampOf(entry.batch!, 0) + client.pick(-10, 0, 1)
  const timestamp = client.pick(near, near, near, 0, client.pick(...Object.values(offsetQuery)))
  await topic.offsetAt(timestamp, index, client.below(2), caller)
}

/** Its writer knows no topic id, so no invariant compares a response with the log of an earlier such topic. */
const recreator = (brief: TieredTopic): Step => async () => {
  const { stage } = brief
  const caller = stage.connect('brief-writer', '', '')
  await brief.create(1, { 'remote.storage.enable': true, 'segment.ms': 400 })
  for (let left = caller.client.pick(3, 8); left > 0; left--) {
    await caller.send(stage.leaderOf(brief.history.group), produce, 12, brief.produceRequest(0))
    await caller.pause(250)
  }
  await brief.delete()
}
