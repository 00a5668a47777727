/** ListOffsets: what each version has and does not have. */
import t from 'tap'
import type { Message } from '../../../../src/base/effect.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { listOffsets } from '../../../../src/protocol/apis/list-offsets.ts'
import { type AnyMessage, NetworkKit, topic } from '../../network-kit.ts'

t.test('clients that do not know of offsets that are not available yet are told of a leader that is not', async t => {
  const kit = await NetworkKit.open(t, {
    react: ({ replyTo, correlation }: AnyMessage, out) => {
      out.tell(
        replyTo,
        {
          kind: 'listed-offset',
          correlation,
          errorCode: ErrorCode.OFFSET_NOT_AVAILABLE,
          offset: -1,
          leaderEpoch: -1,
          plan: null
        } as Message
      )
    }
  })
  const client = await kit.connect(t)
  const codes: number[] = []
  for (const version of [1, 4, 5, 10]) {
    codes.push(
      (await client.call(listOffsets, version, {
        topics: [{ name: topic, partitions: [{ index: 0, timestamp: -1 }] }]
      })).topics[0]!.partitions[0]!.errorCode
    )
  }
  t.strictSame(codes, [
    ErrorCode.LEADER_NOT_AVAILABLE,
    ErrorCode.LEADER_NOT_AVAILABLE,
    ErrorCode.OFFSET_NOT_AVAILABLE,
    ErrorCode.OFFSET_NOT_AVAILABLE
  ])
})

t.test('a read-committed consumer asks for the last stable offset', async t => {
  const requested: boolean[] = []
  const kit = await NetworkKit.open(t, {
    react: ({ replyTo, correlation, committedOnly }: AnyMessage, out) => {
      requested.push(committedOnly)
      out.tell(
        replyTo,
        { kind: 'listed-offset', correlation, errorCode: 0, offset: 3, leaderEpoch: 1, plan: null } as Message
      )
    }
  })
  const client = await kit.connect(t)
  for (const isolationLevel of [0, 1]) {
    await client.call(listOffsets, 2, {
      isolationLevel,
      topics: [{ name: topic, partitions: [{ index: 0, timestamp: -1 }] }]
    })
  }
  t.strictSame(requested, [false, true])
})

t.test('a question that a version does not have is refused, and not taken for a moment', async t => {
  const requested: number[] = []
  const kit = await NetworkKit.open(t, {
    react: ({ replyTo, correlation, timestamp }: AnyMessage, out) => {
      requested.push(timestamp)
      out.tell(
        replyTo,
        { kind: 'listed-offset', correlation, errorCode: 0, offset: -1, leaderEpoch: -1, plan: null } as Message
      )
    }
  })
  const client = await kit.connect(t)
  const first = { [-3]: 7, [-4]: 8, [-5]: 9, [-6]: 11 }
  for (const [timestamp, version] of Object.entries(first)) {
    const ask = async (version: number): Promise<number> =>
      (await client.call(listOffsets, version, {
        topics: [{ name: topic, partitions: [{ index: 0, timestamp: Number(timestamp) }] }]
      })).topics[0]!.partitions[0]!.errorCode
    t.strictSame([await ask(version - 1), await ask(version)], [ErrorCode.UNSUPPORTED_VERSION, 0], timestamp)
  }
  t.match(
    await client.call(listOffsets, 11, { topics: [{ name: topic, partitions: [{ index: 0, timestamp: -7 }] }] }),
    { topics: [{ partitions: [{ errorCode: ErrorCode.UNSUPPORTED_VERSION, offset: -1 }] }] }
  )
  t.strictSame(requested.toSorted(), [-3, -4, -5, -6], 'the partition gets each valid question once')
})
