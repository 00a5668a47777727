/** Tests consumers of a partition that has lost its tail, and gives the same offsets to new messages. */
import { setTimeout } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { FinishedOffsets } from '../../../src/client/consumer/finished-offsets.ts'
import { MessageAttempt } from '../../../src/client/attempts/message-attempt.ts'
import { PartitionHandlers } from '../../../src/client/consumer/partition-handlers.ts'
import { watchInterruptions } from '../attempts/interruptions.ts'
import { GroupMember } from '../../../src/client/consumer/group-member.ts'
import { RingMQError } from '../../../src/client/errors/error.ts'
import { FetchSession } from '../../../src/client/reader/fetch-session.ts'
import { TransactionRunner } from '../../../src/client/transactions/transaction-runner.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { offsetCommit } from '../../../src/protocol/apis/offset-commit.ts'
import { until } from '../../support/until.ts'
import { committedBy, group, numbers, openNumbers, put } from '../consumer-kit.ts'
import { deadLettersOf } from '../retries/kit.ts'

/** The log has only `values`, but the group has committed `offset`, and has finished the two messages after it. */
async function openAfterLoss (t: Test, values: string[], offset: number, partitionCount = 1) {
  const { client, raw } = await openNumbers(t, partitionCount)
  await put(raw, values)
  const partitions = [{ index: 0, committedOffset: offset, committedMetadata: `ringmq-done=${offset}:1,2` }]
  await client.admin().getGroupInfo(group.group) // waits for the coordinator
  await raw.call(offsetCommit, 8, { groupId: group.group, memberId: '', topics: [{ name: 'numbers', partitions }] })
  t.same(await committedBy(raw), [offset])
  return { client, raw }
}

function failNextTransaction (t: Test) {
  const calls = t.capture(TransactionRunner.prototype, 'run', async () => {
    calls.restore()
    throw new RingMQError('UNAVAILABLE', 'the coordinator has moved', { canRetry: true })
  })
  return calls
}

/** Refuses the first fetch from `offset`, and returns the restarts that follow. */
function loseTailAt (t: Test, offset: number) {
  const { fetch } = FetchSession.prototype
  const fetches = t.capture(FetchSession.prototype, 'fetch', async function (this: any, ...args: any[]) {
    const source = args[1].find(({ next }: any) => next >= offset)
    if (source === undefined) return await fetch.apply(this, args as never)
    fetches.restore()
    return [{ source, fetched: { errorCode: ErrorCode.OFFSET_OUT_OF_RANGE } }]
  })
  return t.capture(FinishedOffsets.prototype, 'noteRestart', FinishedOffsets.prototype.noteRestart)
}

async function awaitDeadLetters (client: Parameters<typeof deadLettersOf>[0]): Promise<string[]> {
  const letters = async () => await deadLettersOf(client, group.group, 'numbers')
  await until(async () => (await letters()).length > 0, 'the dead letter is stored')
  return (await letters()).map(({ value }) => String(value))
}

t.test('a consumer that has found a loss leaves no list of lost messages to its successor', async t => {
  const { client, raw } = await openAfterLoss(t, numbers(2), 2)
  const reported = Promise.withResolvers<unknown>()
  const first = client.consumer({ ...group, onError: reported.resolve })
  const running = first.forEach(() => {})
  t.match(await reported.promise, { code: 'OFFSET_OUT_OF_RANGE' })
  await Promise.all([first.close(), running])
  await put(raw, numbers(5, 2))
  const seen: string[] = []
  for await (const { value } of client.consumer(group)) {
    seen.push(String(value))
    if (String(value) === '6') break
  }
  t.same(seen, numbers(5, 2))
})

t.test('after a loss, one slow message does not stop the other keys of a retrying consumer', async t => {
  const count = 200
  const { client } = await openAfterLoss(t, numbers(count).map(key => `${key}:`), 5000)
  const [seen, allSeen] = [new Set<number>(), Promise.withResolvers<void>()]
  const consumer = client.retryingConsumer({ ...group, maxMessages: 20, onError () {} })
  const running = consumer.forEach(async ({ offset }) => {
    if (seen.add(offset).size === count) allSeen.resolve()
    if (offset === 50) await allSeen.promise
  }, { concurrency: 4 })
  await t.resolves(until(() => seen.size === count).finally(allSeen.resolve))
  await Promise.all([consumer.close(), running])
})

t.test('a commit from before a loss does not pass for the failed commit of a dead letter', async t => {
  const { client } = await openAfterLoss(t, ['bad'], 10)
  // The offset stays at 10, as after a late commit of a lost message.
  t.capture(GroupMember.prototype, 'commit', async () => {})
  let failedCommits = (): unknown[] => []
  const givenUp = Promise.withResolvers<unknown>()
  const consumer = client.retryingConsumer({ ...group, retries: 0, onGiveUp: givenUp.resolve })
  const running = consumer.forEach(() => {
    failedCommits = failNextTransaction(t)
    throw new Error('refused')
  })
  await givenUp.promise
  await Promise.all([consumer.close(), running])
  t.equal(failedCommits().length, 1)
  t.same(await awaitDeadLetters(client), ['bad'])
})

for (const commit of ['auto', 'manual'] as const) {
  t.test(`with ${commit} commits, a failed batch returns after producers have refilled a lost tail`, async t => {
    const { client, raw } = await openAfterLoss(t, numbers(2), 10)
    const seen: number[] = []
    const consumer = client.consumer({ ...group, commit, onError () {} })
    const running = consumer.run(async messages => {
      if (seen.push(...messages.map(({ offset }) => offset)) > 2) return
      await put(raw, numbers(14, 2))
      throw new Error('refused')
    })
    await until(() => seen.includes(15))
    await Promise.all([consumer.close(), running])
    t.same(seen.map(String), [...numbers(2), ...numbers(16)])
  })
}

t.test('after a loss, a failed batch returns only to the offset that a transaction has committed since', async t => {
  const { client, raw } = await openAfterLoss(t, numbers(2), 10)
  const producer = client.producer({ transactionalId: 'copier' })
  const seen: number[] = []
  const consumer = client.consumer({ ...group, commit: 'manual', onError () {} })
  const running = consumer.run(async messages => {
    seen.push(...messages.map(({ offset }) => offset))
    const next = { topic: 'numbers', partition: 0, offset: messages.at(-1)!.offset + 1 }
    await producer.transaction(async tx => await tx.sendOffsets(group.group, [next]))
    if (seen.length > 2) return
    await put(raw, ['2'])
    throw new Error('the response to the commit was lost')
  })
  await until(() => seen.length > 2)
  await Promise.all([consumer.close(), running])
  t.same(seen, [0, 1, 2])
})

t.test('a transaction from before a loss that commits late does not cancel the return to the start', async t => {
  const { client, raw } = await openAfterLoss(t, numbers(2), 10)
  const producer = client.producer({ transactionalId: 'copier' })
  const seen: number[] = []
  const consumer = client.consumer({ ...group, commit: 'manual', onError () {} })
  const running = consumer.run(async messages => {
    if (seen.push(...messages.map(({ offset }) => offset)) > 2) return
    const lost = { topic: 'numbers', partition: 0, offset: 12 }
    await producer.transaction(async tx => await tx.sendOffsets(group.group, [lost]))
    await put(raw, numbers(14, 2))
    throw new Error('refused')
  })
  await until(() => seen.includes(15))
  await Promise.all([consumer.close(), running])
  t.same(seen.map(String), [...numbers(2), ...numbers(16)])
})

t.test('a loss is reported and corrected while the other partitions have filled the buffers', async t => {
  const { client, raw } = await openAfterLoss(t, numbers(2), 10, 3)
  // Without a list of finished messages, only the first fetch shows the loss.
  const topics = [{ name: 'numbers', partitions: [{ index: 0, committedOffset: 10 }] }]
  await raw.call(offsetCommit, 8, { groupId: group.group, memberId: '', topics })
  const values = numbers(100).map(value => value.padEnd(5000))
  for (const partition of [1, 2]) for (let batch = 0; batch < 12; batch++) await put(raw, values, partition)
  const [codes, checked] = [[] as string[], Promise.withResolvers<void>()]
  const consumer = client.consumer({ ...group, maxMessages: 1, onError: (error: any) => codes.push(error.code) })
  const running = consumer.run(() => checked.promise)
  await until(async () => (await committedBy(raw))[0] === 0, 'the return is committed').finally(checked.resolve)
  await Promise.all([consumer.close(), running])
  t.same(codes, ['OFFSET_OUT_OF_RANGE'])
})

t.test('a consumer that closes during a batch corrects all its partitions in one commit', async t => {
  const { client, raw } = await openNumbers(t, 3)
  for (const partition of [0, 1, 2]) await put(raw, numbers(10), partition)
  const { fetch } = FetchSession.prototype
  t.capture(FetchSession.prototype, 'fetch', async function (this: any, ...args: any[]) {
    if (args[1].some(({ next }: any) => next < 10)) return await fetch.apply(this, args as never)
    return args[1].map((source: any) => ({ source, fetched: { errorCode: ErrorCode.OFFSET_OUT_OF_RANGE } }))
  })
  const commits = t.capture(GroupMember.prototype, 'commit', GroupMember.prototype.commit)
  const [errors, closing] = [[] as unknown[], Promise.withResolvers<void>()]
  const consumer = client.consumer({ ...group, onError: error => errors.push(error) })
  const running = consumer.run(() => closing.promise)
  await until(() => errors.length === 3)
  await Promise.all([consumer.close(), closing.resolve(), running])
  t.same(commits().at(-1)!.args[1].map(({ offset }: any) => offset), [0, 0, 0])
})

t.test('while the commit after a loss keeps failing, the other partitions of its broker are read', async t => {
  const { client, raw } = await openAfterLoss(t, numbers(2), 10, 2)
  const topics = [{ name: 'numbers', partitions: [{ index: 1, committedOffset: 0, committedMetadata: '' }] }]
  await raw.call(offsetCommit, 8, { groupId: group.group, memberId: '', topics })
  const commits = t.capture(GroupMember.prototype, 'commit', async () => {
    throw new RingMQError('UNAVAILABLE', 'the coordinator is away', { canRetry: true })
  })
  const seen: string[] = []
  const consumer = client.consumer({ ...group, onError () {} })
  const running = consumer.forEach(({ value }) => {
    seen.push(String(value))
  })
  await until(() => commits().length > 0)
  await put(raw, ['other'], 1)
  await until(() => seen.length > 0)
  commits.restore()
  await until(() => seen.length === 3)
  await Promise.all([consumer.close(), running])
  t.same(seen, ['other', '0', '1'])
})

t.test('a batch that is running during a loss does not undo the return to the start', async t => {
  const { client, raw } = await openNumbers(t)
  await put(raw, numbers(10))
  const restarts = loseTailAt(t, 10)
  const committed: unknown[] = []
  const consumer = client.consumer({ ...group, onError () {} })
  const running = consumer.run(async () => {
    if (committed.length === 0) await until(() => restarts().length > 0)
    committed.push(await committedBy(raw))
  })
  await until(() => committed.length === 2)
  await Promise.all([consumer.close(), running])
  t.same(committed[1], [0])
})

const interruptionOf = watchInterruptions(t, { MessageAttempt, PartitionHandlers })

for (const kind of ['consumer', 'retryingConsumer'] as const) {
  const run = (consumer: any, handle: (message: any, context: any) => unknown): Promise<void> =>
    kind === 'consumer'
      ? consumer.forEach(
        (message: object, context: object) => handle(message, { signal: interruptionOf(context) }),
        { concurrency: 4, orderBy: 'key' }
      )
      : consumer.forEach((message: object) => handle(message, { signal: interruptionOf(message) }), { concurrency: 4 })

  t.test(`a ${kind} that closes on the report of a loss still commits its return`, async t => {
    const { client, raw } = await openNumbers(t)
    await put(raw, numbers(10))
    loseTailAt(t, 10)
    const consumer: any = client[kind]({ ...group, onError: () => consumer.close() })
    await run(consumer, () => {})
    t.same(await committedBy(raw), [0])
  })

  t.test(`an unfinished lost message of a ${kind} holds back neither the offset nor a dead letter`, async t => {
    const { client, raw } = await openNumbers(t)
    await put(raw, [...numbers(8).map(key => `${key}:`), 'slow', 'bad'])
    const restarts = loseTailAt(t, 10)
    const calls: number[] = []
    const consumer = client[kind]({ ...group, retries: 0, onError () {} })
    const running = run(consumer, async ({ offset }, { signal }) => {
      const isLost = !calls.includes(offset)
      calls.push(offset)
      if (isLost && offset === 8) await setTimeout(600_000, undefined, { signal })
      if (!isLost || offset !== 9 || kind === 'consumer') return
      await until(() => restarts().length > 0)
      throw new Error('refused')
    })
    // The new message 8 waits for the lost one.
    await until(() => calls.length === 19)
    await Promise.all([consumer.close(), running])
    t.same(await committedBy(raw), [8])
    if (kind !== 'consumer') t.same(await awaitDeadLetters(client), ['bad'])
  })

  t.test(`concurrent handlers of a ${kind} from before a loss do not undo the return to the start`, async t => {
    const { client, raw } = await openNumbers(t)
    await put(raw, numbers(10).map(key => `${key}:`))
    loseTailAt(t, 10)
    const [seen, returned] = [new Set<number>(), Promise.withResolvers<void>()]
    // The lost message 8 finishes after the return. The lost message 9 and the new message 0 never finish.
    const handle = async ({ offset }: { offset: number }, { signal }: { signal: AbortSignal }) => {
      const isNewFirst = offset === 0 && seen.has(0)
      seen.add(offset)
      if (isNewFirst) returned.resolve()
      if (offset === 8) await returned.promise
      if (offset === 9 || isNewFirst) await setTimeout(600_000, undefined, { signal })
    }
    const consumer = client[kind]({ ...group, onError () {} })
    const running = run(consumer, handle)
    await returned.promise
    await Promise.all([consumer.close(), running])
    t.same(await committedBy(raw), [0])
  })
}

t.test('a retrying consumer corrects a commit that arrives after its return to an empty log', async t => {
  const { client, raw } = await openNumbers(t)
  await put(raw, numbers(10))
  const [sent, returned, arrived] = [0, 1, 2].map(() => Promise.withResolvers<void>())
  let isEmpty = false
  const [{ commit }, { fetch }] = [GroupMember.prototype, FetchSession.prototype]
  t.capture(GroupMember.prototype, 'commit', async function (this: any, ...args: any[]) {
    const [{ offset, metadata }] = args[1]
    if (offset === 10) sent!.resolve()
    if (offset === 10) await returned!.promise
    await commit.apply(this, args as never)
    if (offset === 10) arrived!.resolve()
    if (isEmpty && offset === 0 && metadata === undefined) returned!.resolve()
  })
  t.capture(FetchSession.prototype, 'fetch', async function (this: any, ...args: any[]) {
    if (isEmpty) return await setTimeout(50, [])
    const source = args[1].find(({ next }: any) => next === 10)
    if (source === undefined) return await fetch.apply(this, args as never)
    await sent!.promise
    isEmpty = true
    return [{ source, fetched: { errorCode: ErrorCode.OFFSET_OUT_OF_RANGE } }]
  })
  const consumer = client.retryingConsumer({ ...group, onError () {} })
  // With a spare worker, the batch ends before its commit does.
  const running = consumer.forEach(() => setTimeout(1), { concurrency: 11 })
  await arrived!.promise
  await Promise.all([consumer.close(), running])
  t.same(await committedBy(raw), [0])
})

t.test('a consumer that closes before it finds the start reports the loss, and lists no lost message', async t => {
  const { client, raw } = await openNumbers(t)
  await put(raw, numbers(10).map(key => `${key}:`))
  loseTailAt(t, 10)
  const { offsetsAt } = Cluster.prototype
  let [handled, refused] = [0, 0]
  const lookups = t.capture(Cluster.prototype, 'offsetsAt', async function (this: any, ...args: any[]) {
    const found = await offsetsAt.apply(this, args as never)
    if (handled === 0) return found
    refused++
    throw new RingMQError('UNAVAILABLE', 'the leader has moved', { canRetry: true })
  })
  const codes: string[] = []
  const consumer = client.consumer({ ...group, onError: (error: any) => codes.push(error.code) })
  const running = consumer.forEach(async (_, context) => {
    const signal = interruptionOf(context)
    if (handled++ === 0) await setTimeout(600_000, undefined, { signal }).catch(() => signal.throwIfAborted())
  }, { concurrency: 4, orderBy: 'key' })
  await until(() => handled === 10 && refused > 0)
  await Promise.all([consumer.close(), running])
  lookups.restore()
  t.same(codes, ['OFFSET_OUT_OF_RANGE'])
  await put(raw, ['last'])
  const seen: string[] = []
  for await (const { offset } of client.consumer(group)) if (seen.push(String(offset)) && offset === 10) break
  t.same(seen, numbers(11))
})

t.test('after a lost tail, finished work stays at the restart until a new message arrives', async t => {
  const [finished, partition] = [new FinishedOffsets(), { topic: 'numbers', partition: 0 }]
  finished.noteLoss(partition, 10)
  finished.noteRestart(partition, 2)
  t.equal(finished.offsetToCommit({ ...partition, end: 10 }, undefined), 2)
  finished.noteRefetched({ ...partition, offset: 2 })
  t.equal(finished.offsetToCommit({ ...partition, end: 3 }, undefined), 3)
})

t.test('retention that passes a consumer does not bring back the restart after an earlier lost tail', async t => {
  const [finished, partition] = [new FinishedOffsets(), { topic: 'numbers', partition: 0 }]
  finished.noteLoss(partition, 10)
  finished.noteRestart(partition, 0)
  finished.noteLoss(partition, 1002)
  finished.noteRestart(partition, 1005)
  t.equal(finished.offsetToCommit({ ...partition, end: 1002 }, { ...partition, offset: 1001 }), 1001)
})

t.test('offsets count as reused after a lost tail, but not after retention', async t => {
  const [finished, partition] = [new FinishedOffsets(), { topic: 'numbers', partition: 0 }]
  const reused = () => [9, 10, 11].filter(offset => finished.isReused({ ...partition, offset }))
  finished.noteLoss(partition, 10)
  t.same([finished.noteRestart(partition, 12), reused()], [false, []])
  t.same([finished.noteRestart(partition, 0), reused()], [true, [9, 10]])
})

t.test('a dead letter beyond a loss is stored, although an unfinished message keeps its commit within it', async t => {
  const { client, raw } = await openAfterLoss(t, ['0:slow'], 10)
  // The offset stays at 10, as after a late commit of a lost message.
  const commits = t.capture(GroupMember.prototype, 'commit', async () => {})
  const givenUp = Promise.withResolvers<unknown>()
  const consumer = client.retryingConsumer({ ...group, retries: 0, onGiveUp: givenUp.resolve })
  const running = consumer.forEach(async ({ offset }) => {
    if (offset === 0) await Promise.all([put(raw, numbers(11, 1).map(key => `${key}:`)), givenUp.promise])
    if (offset !== 11) return
    failNextTransaction(t)
    throw new Error('refused')
  }, { concurrency: 4 })
  await givenUp.promise
  commits.restore()
  await Promise.all([consumer.close(), running])
  t.same(await awaitDeadLetters(client), ['11:'])
})

for (const offset of [1, 3]) {
  t.test(`no new message is skipped as finished after offset ${offset} of a partition that has lost its end`, async t => {
    const { client, raw } = await openAfterLoss(t, numbers(2), offset)
    const seen: string[] = []
    for await (const { value } of client.consumer(group)) {
      seen.push(String(value))
      if (String(value) === '1') await put(raw, numbers(5, 2))
      if (String(value) === '6') break
    }
    t.same(seen, offset === 1 ? numbers(6, 1) : numbers(7))
  })
}
