/** The delayed message APIs: the requests to partitions and the responses to clients. */
import t from 'tap'
import type { Message } from '../../../../src/base/effect.ts'
import { AppendProblem, appendErrorCode, appendProblemText } from '../../../../src/protocol/domain/append-problem.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { PendingStatus } from '../../../../src/protocol/domain/pending-status.ts'
import { delayedCancel } from '../../../../src/protocol/apis/delayed-cancel.ts'
import { delayedList } from '../../../../src/protocol/apis/delayed-list.ts'
import { delayedProduce } from '../../../../src/protocol/apis/delayed-produce.ts'
import { delayedQuery } from '../../../../src/protocol/apis/delayed-query.ts'
import { delayedReschedule } from '../../../../src/protocol/apis/delayed-reschedule.ts'
import { produce } from '../../../../src/protocol/apis/produce.ts'
import {
  type AnyMessage,
  appended,
  brokerImage,
  clusterImage,
  NetworkKit,
  ownNode,
  partitionImage,
  topic,
  topicId
} from '../../network-kit.ts'

const records = Uint8Array.of(1, 2, 3)
const cluster = clusterImage([brokerImage(ownNode)])

t.test('a batch with delays is an append that says so; one without is not', async t => {
  const requested: unknown[] = []
  const kit = await NetworkKit.open(t, {
    cluster,
    partitions: 2,
    react: (message, out) => {
      requested.push([message.acks, message.delays, [...message.records]])
      appended(message, out, { baseOffset: 7 })
    }
  })
  const client = await kit.connect(t)
  t.match(
    await client.call(delayedProduce, 0, {
      timeoutMs: 1000,
      topics: [{ name: topic, partitions: [{ index: 0, records }, { index: 2, records }] }]
    }),
    {
      topics: [{
        name: topic,
        partitions: [
          { index: 0, errorCode: 0, errorMessage: null, baseOffset: 7 },
          { index: 2, errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, baseOffset: -1 }
        ]
      }]
    }
  )
  t.match(
    await client.call(delayedProduce, 0, {
      timeoutMs: 1000,
      topics: [
        { topicId, partitions: [{ index: 1, records }] },
        { topicId: 'ab'.repeat(16), partitions: [{ index: 0, records }] }
      ]
    }),
    {
      topics: [
        { name: '', topicId, partitions: [{ index: 1, errorCode: 0 }] },
        { partitions: [{ errorCode: ErrorCode.UNKNOWN_TOPIC_ID }] }
      ]
    }
  )
  await client.call(produce, 9, {
    acks: 1,
    timeoutMs: 1000,
    topics: [{ name: topic, partitions: [{ index: 0, records }] }]
  })
  t.strictSame(requested, [[-1, true, [1, 2, 3]], [-1, true, [1, 2, 3]], [1, false, [1, 2, 3]]])
})

t.test('what is wrong with a delayed message is told in words, by Produce too', async t => {
  const problem = AppendProblem.idempotencyKeyTaken
  const kit = await NetworkKit.open(t, {
    cluster,
    react: ({ replyTo, correlation }: AnyMessage, out) => {
      out.tell(
        replyTo,
        {
          kind: 'appended',
          correlation,
          errorCode: appendErrorCode(problem),
          problem,
          badRecords: [4],
          baseOffset: -1,
          logAppendTimeMs: -1,
          logStartOffset: 0
        } as Message
      )
    }
  })
  const client = await kit.connect(t)
  const errorMessage = appendProblemText(problem)
  const expected = { errorCode: ErrorCode.DUPLICATE_RESOURCE, errorMessage, baseOffset: -1 }
  t.match(
    await client.call(delayedProduce, 0, {
      timeoutMs: 1000,
      topics: [{ name: topic, partitions: [{ index: 0, records }] }]
    }),
    { topics: [{ partitions: [{ ...expected, badRecord: 4 }] }] }
  )
  t.match(
    await client.call(produce, 9, {
      acks: -1,
      timeoutMs: 1000,
      topics: [{ name: topic, partitions: [{ index: 0, records }] }]
    }),
    { topics: [{ partitions: [{ ...expected, recordErrors: [{ batchIndex: 4, message: errorMessage }] }] }] }
  )
})

t.test('each partition is asked once for all of its messages, and answers stand in the order of the request', async t => {
  const requested: unknown[] = []
  const kit = await NetworkKit.open(t, {
    partitions: 3,
    react: ({ replyTo, correlation, action, messages }: AnyMessage, out) => {
      requested.push([action, messages])
      const results = messages.map(({ offset, ownId, dueMs }: any) => ({
        errorCode: 0,
        offset,
        ownId,
        state: PendingStatus.waiting,
        dueMs: dueMs ?? 5,
        attempts: 0,
        bytes: 3
      }))
      out.tell(replyTo, { kind: 'pending-reply', correlation, errorCode: 0, messages: results } as Message)
    }
  })
  const client = await kit.connect(t)
  const topics = [{
    name: topic,
    partitions: [
      { index: 2, messages: [{ offset: 4 }, { ownId: 'a' }] },
      { index: 9, messages: [] },
      { index: 0, messages: [{ offset: 5 }] }
    ]
  }]
  for (const api of [delayedQuery, delayedCancel]) {
    t.match(await client.call(api, 0, { topics }), {
      topics: [{
        name: topic,
        partitions: [
          {
            index: 2,
            errorCode: 0,
            messages: [{ offset: 4, ownId: null, state: PendingStatus.waiting, dueMs: 5 }, { offset: -1, ownId: 'a' }]
          },
          { index: 9, errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, messages: [] },
          { index: 0, errorCode: 0, messages: [{ offset: 5 }] }
        ]
      }]
    })
  }
  t.match(
    await client.call(delayedReschedule, 0, {
      topics: [{ topicId, partitions: [{ index: 1, messages: [{ offset: 6, dueMs: 99 }] }] }]
    }),
    { topics: [{ topicId, partitions: [{ messages: [{ dueMs: 99 }] }] }] }
  )
  t.match(requested, [
    ['query', [{ offset: 4 }, { ownId: 'a' }]],
    ['query', [{ offset: 5 }]],
    ['cancel', [{ offset: 4 }, { ownId: 'a' }]],
    ['cancel', [{ offset: 5 }]],
    ['reschedule', [{ offset: 6, dueMs: 99 }]]
  ])
  const many = Array.from({ length: 10_001 }, () => ({ offset: 1 }))
  t.match(
    await client.call(delayedQuery, 0, { topics: [{ name: topic, partitions: [{ index: 0, messages: many }] }] }),
    { topics: [{ partitions: [{ errorCode: ErrorCode.INVALID_REQUEST }] }] }
  )
})

t.test('a list has pages of a bounded size, and is of the leader alone', async t => {
  const limits: number[] = []
  const totals = { pending: 3, pendingBytes: 30, delivered: 4, cancelled: 5, failed: 6, nextDueMs: 7 }
  const kit = await NetworkKit.open(t, {
    images: [partitionImage({ actor: 5 }), partitionImage({ leader: 2 })],
    react: ({ replyTo, correlation, limit }: AnyMessage, out) => {
      limits.push(limit)
      out.tell(replyTo, { kind: 'pending-listed', correlation, errorCode: 0, ...totals, messages: [] } as Message)
    }
  })
  const client = await kit.connect(t)
  for (const limit of [-5, 0, 1000, 2 ** 31 - 1]) {
    t.match(
      await client.call(delayedList, 0, { limit, topics: [{ name: topic, partitions: [{ index: 0 }, { index: 1 }] }] }),
      {
        topics: [{
          partitions: [
            { errorCode: 0, ...totals, messages: [] },
            { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER, nextDueMs: -1 }
          ]
        }]
      }
    )
  }
  t.strictSame(limits, [0, 0, 1000, 1000])
})
