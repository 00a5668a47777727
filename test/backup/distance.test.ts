/** How long a cut pauses transactions when the brokers are far away. The link runs in virtual time. */
import { setImmediate as turn } from 'node:timers/promises'
import t from 'tap'
import { Brokers } from '../../src/backup/cluster/brokers.ts'
import { CutAttempt } from '../../src/backup/cluster/cut-attempt.ts'
import type { ClusterIo } from '../../src/backup/source.ts'
import { cutLimits } from '../../src/protocol/domain/cut-steps.ts'
import { ErrorCode } from '../../src/protocol/domain/error-code.ts'
import { groupsTopic, jobsTopic, transactionsTopic } from '../../src/protocol/domain/internal-topics.ts'
import { World } from './copy/kit.ts'

const topics = [transactionsTopic.holds, groupsTopic.holds, jobsTopic.holds, '']
  .map(holds => ({ name: holds, topicId: holds, holds, slotRelease: '', leaders: [1] }))

/** Takes a cut, and returns the time from its first `mark` to its `resume`. */
async function pauseAt (roundTripMs: number): Promise<number> {
  const world = new World()
  const firstSentMs: Record<string, number> = {}
  const pauseMs = (): number => firstSentMs.resume! - firstSentMs.mark!
  const respond = async <Response>(response: Response): Promise<Response> => {
    world.nowMs = await turn(world.nowMs + roundTripMs)
    return response
  }
  const io: ClusterIo = {
    ...world.io,
    sleep: () => new Promise(() => {}),
    brokers: () => respond([1]),
    async request (_broker, _api, request) {
      const { step = 'read' } = request as { step?: string }
      firstSentMs[step] ??= world.nowMs
      const errorCode = pauseMs() > cutLimits.pauseMsMax ? ErrorCode.INVALID_TXN_STATE : ErrorCode.NONE
      const partitions = topics.map(() => ({ errorCode, bounds: {} }))
      return await respond({ errorCode: 0, cluster: { topics }, partitions, data: Buffer.alloc(0), bytes: 0 } as never)
    }
  }
  const attempt = new CutAttempt(new Brokers(io, {}), [])
  await attempt.hold()
  await attempt.take()
  return pauseMs()
}

t.test('the pause spans one round trip for each kind of partition', async t => {
  t.equal(await pauseAt(280), topics.length * 280)
})

t.test('a cut that fails because of the distance names it', async t => {
  await t.rejects(pauseAt(400), /had to resume transactions.*a round trip to the brokers takes 400 ms/)
})
