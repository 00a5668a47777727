/** The messages to the job queue's leader when a waiting client disconnects. */
import t from 'tap'
import type { Message } from '../../../../src/base/effect.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import type { TopicId } from '../../../../src/base/ids.ts'
import { internalConfig, jobsTopic } from '../../../../src/protocol/domain/internal-topics.ts'
import { jobFinish, jobReserve } from '../../../../src/protocol/apis/jobs.ts'
import { until } from '../../../support/until.ts'
import { type AnyMessage, NetworkKit, partitionId, partitionImage } from '../../network-kit.ts'

const jobs = {
  name: jobsTopic.name,
  id: 'c'.repeat(32) as TopicId,
  config: internalConfig(jobsTopic),
  partitions: [partitionImage({ actor: partitionId })]
}
const job = { id: 1, tube: 'a', priority: 0, ttrMs: 1000, attempts: 1, body: new Uint8Array(1) }

t.test('the wait ends, and a job that comes all the same stays reserved: a repeated request may have got it', async t => {
  const told: AnyMessage[] = []
  const kit = await NetworkKit.open(t, {
    topics: [jobs],
    react: (message, out) => {
      told.push(message)
      const { replyTo, correlation } = told[0]!
      if (message.kind === 'end-claim') {
        out.tell(replyTo, { kind: 'jobs-claimed', correlation, errorCode: ErrorCode.NONE, jobs: [job] } as Message)
      }
    }
  })
  const client = await kit.connect(t)
  const rejected = t.rejects(
    client.call(jobReserve, 0, { tubes: ['a'], limit: 1, token: 7, maxWaitMs: 60_000 }),
    /closed the connection/
  )
  await until(() => told.length > 0)
  client.close()
  await rejected
  await until(() => told.length > 1)
  t.strictSame(told.map(({ kind, token }) => [kind, token]), [['claim-jobs', 7], ['end-claim', 7]])
})

t.test('a client leaves before the response to its outcomes: the claims that came with them are abandoned', async t => {
  const told: AnyMessage[] = []
  const kit = await NetworkKit.open(t, { topics: [jobs], react: message => told.push(message) })
  const client = await kit.connect(t)
  const next = [{ tube: 'a', limit: 1, token: 8, afterId: 1, mustFollow: false }]
  const rejected = t.rejects(client.call(jobFinish, 1, { jobs: [{ id: 1, token: 7, to: 'deleted' }], next }), /closed/)
  await until(() => told.length === 2)
  client.close()
  await rejected
  await until(() => told.length === 3)
  t.match(told, [{ kind: 'finish-job' }, { kind: 'claim-jobs' }, { kind: 'end-claim', token: 8, isAbandoned: true }])
})
