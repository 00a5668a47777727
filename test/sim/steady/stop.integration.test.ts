/** A broker of a cluster that is told to stop does not leave its clients behind. */
import t from 'tap'
import { ErrorCode, errorName } from '../../../src/protocol/domain/error-code.ts'
import { metadata } from '../../../src/protocol/apis/metadata.ts'
import type { SimBroker } from '../sim-broker.ts'
import { onStage, type Stage, topic } from './stage.ts'

const pauseMs = 50

interface Stop {
  /** The different responses in their order. */
  readonly responses: string[]
  /** How long after the first rejection the last one came, and the broker ended. */
  rejectedMs: number
  endedMs: number
}

/** Stops the leader while a client keeps writing to it, until the client has had so many rejections. */
function stopLeader (stage: Stage, rejectionsMax: number, then = async (_: SimBroker): Promise<void> => {}): Stop {
  const { world, admin } = stage
  const leader = stage.brokers.find(broker => stage.ledBy(broker).length > 0)!
  const stop: Stop = { responses: [], rejectedMs: NaN, endedMs: NaN }
  let firstMs: number | undefined
  world.complete('the client has ended', 30_000, async () => {
    for (let rejections = 0; rejections < rejectionsMax; await stage.sleep(pauseMs)) {
      const [code] = await stage.write(admin, leader, [0]) ?? []
      const response = code === undefined ? 'closed' : errorName(code)
      if (stop.responses.length === 0) leader.stop(() => (stop.endedMs = world.nowMs - firstMs!))
      if (response !== stop.responses.at(-1)) stop.responses.push(response)
      if (code === undefined) break
      if (code === ErrorCode.NONE) continue
      rejections++
      stop.rejectedMs = world.nowMs - (firstMs ??= world.nowMs)
    }
    await then(leader)
  })
  stage.until('the broker has ended', () => !leader.runs)
  return stop
}

t.test('after the hand-over it names the new leader, and ends 300 ms after the last write', async t => {
  const { responses, rejectedMs, endedMs } = await onStage(1, stage =>
    stopLeader(stage, 10, async leader => {
      const { brokers, topics } = (await stage.admin.send(leader, metadata, 12, { topics: [{ name: topic }] }))!
      const { host } = brokers.find(({ nodeId }) => nodeId === topics[0]!.partitions[0]!.leaderId)!
      const successor = stage.brokers.find(({ number }) => host === `b${number}`)!
      t.not(successor, leader)
      t.same(await stage.write(stage.admin, successor, [0]), [ErrorCode.NONE])
    }))
  t.same(responses, ['NONE', 'NOT_LEADER_OR_FOLLOWER'])
  const quietMs = endedMs - rejectedMs
  t.ok(quietMs >= 300 && quietMs < 500, `it ended ${quietMs} ms after the last write, with the connection open`)
})

t.test('a client that never understands is served for two seconds', async t => {
  const { responses, rejectedMs, endedMs } = await onStage(1, stage => stopLeader(stage, Infinity))
  t.same(responses, ['NONE', 'NOT_LEADER_OR_FOLLOWER', 'closed'])
  t.ok(Math.abs(rejectedMs - 2000) <= 2 * pauseMs, `the last response came after ${rejectedMs} ms`)
  t.ok(endedMs < 2300, `it ended after ${endedMs} ms`)
})
