/** Which partitions a fetch asks while its client has a backlog in more of them than a response holds. */
import t, { type Test } from 'tap'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { postponing } from '../../../../src/net/kafka/fetch-session.ts'
import { type FetchFrom, openFetchSession } from '../../../broker/requests.ts'
import { override } from '../../../support/override.ts'
import { fetched, NetworkKit, topic } from '../../network-kit.ts'

const [partitions, perResponse, bytes, end] = [40, 4, 100, 1000]
/** The partitions share a few actors, and are told apart by their offsets. */
const at = (partition: number, offset = partition) => ({ topic, partition, offset, bytes })
const all = Array.from({ length: partitions }, (_, partition) => partition)

async function open (t: Test, msMax = Infinity) {
  override(t, postponing, { msMax })
  const state = { asked: 0, emptyBelow: 0 }
  const kit = await NetworkKit.open(t, {
    partitions,
    react: (message, out) => {
      state.asked++
      const errorCode = message.offset > end ? ErrorCode.OFFSET_OUT_OF_RANGE : ErrorCode.NONE
      fetched(message, out, {
        errorCode,
        highWatermark: end,
        plan: message.offset < state.emptyBelow ? null : { bytes }
      })
    },
    reader: {
      read: (_directory, _plan, _bytesMax, _isFirst, done) =>
        done(undefined, { bytes: new Uint8Array(bytes), release: () => {} })
    }
  })
  const fetch = await openFetchSession(await kit.connect(t), all.map(partition => at(partition)))
  state.asked = 0
  const next = async (changed: FetchFrom[] = []): Promise<number[]> =>
    (await fetch(changed, { maxBytes: perResponse * bytes })).map(({ index }) => index)
  return { state, next }
}

t.test('a fetch asks one partition more than it has room for, and all get their turn', async t => {
  const { state, next } = await open(t)
  const fetches = 2 * partitions / perResponse
  const served: number[] = []
  for (let i = 0; i < fetches; i++) served.push(...await next())
  t.same(served, [...all, ...all])
  t.equal(state.asked, fetches * (perResponse + 1))
})

t.test('a seek beyond the end is reported at once', async t => {
  const { next } = await open(t)
  t.same(await next([at(30, end + 1)]), [...all.slice(0, perResponse), 30])
})

t.test('the postponed partitions are asked if the first ones have nothing after all', async t => {
  const { state, next } = await open(t)
  state.emptyBelow = 10
  t.same(await next(), all.slice(10, 10 + perResponse))
})

t.test('partitions whose offsets are old are asked before their turn', async t => {
  const { state, next } = await open(t, 0)
  await next()
  t.equal(state.asked, partitions)
})
