/** `ringmq transactions` and `ringmq consume`, with transactions that the test keeps open. */
import t, { type Test } from 'tap'
import { TransactionAdmin } from '../../../src/client/admin/transaction-admin.ts'
import { type Producer, RingMQ } from '../../../src/index.ts'
import { openBroker, openClient } from '../../broker/kit.ts'
import { createTopic } from '../../broker/requests.ts'
import { until } from '../../support/until.ts'
import { type Output, runHere } from '../in-process.ts'
import { ringmq } from '../kit.ts'

const broker = await openBroker(t)
const client = new RingMQ({ brokers: broker.address })
t.teardown(async () => await client.close())
await createTopic(await openClient(t, broker), 'orders', 3)
const run = async (t: Test, ...args: string[]): Promise<Output> =>
  await runHere(t, [...args, '--broker', broker.address])

/** What the command prints, which writes messages as bytes. */
async function consumed (...flags: string[]): Promise<string> {
  const { code, stdout, stderr } = await ringmq(['consume', '--topic', 'orders', ...flags, '--broker', broker.address])
  t.equal(code, 0, stderr)
  return stdout.toString()
}

/** Resolves when the transaction has sent a message; it ends with what `end` is called with. */
async function hold (
  producer: Producer,
  topic: string,
  key: string
): Promise<{ end: () => void, ended: Promise<void> }> {
  const { promise: sent, resolve: tell } = Promise.withResolvers<void>()
  const { promise: ending, resolve: end } = Promise.withResolvers<void>()
  const ended = producer.transaction(async tx => {
    await tx.send({ topic, key, value: key })
    tell()
    await ending
  })
  await Promise.race([sent, ended])
  return { end, ended }
}

t.test('nothing is open', async t => {
  t.match(await run(t, 'transactions', 'list'), { code: 0, stdout: 'no transaction is open\n' })
  t.match(await run(t, 'transactions', 'list', '--topic', 'orders'), {
    code: 0,
    stdout: 'no transaction holds up orders\n'
  })
})

t.test('which transaction holds up which partition, and how far', async t => {
  const first = await hold(client.producer({ transactionalId: 'billing-1', timeout: '5m' }), 'orders', 'a')
  const second = await hold(client.producer({ transactionalId: 'billing-2' }), 'orders', 'a')
  const list = await run(t, 'transactions', 'list')
  t.match(list, {
    code: 0,
    stdout: /│ billing-1 +│ Ongoing │ \w+ +│ 5m +│ orders \d +│ 1 \(127.0.0.1:\d+\) │\n│ billing-2 /
  })
  const json = JSON.parse((await run(t, 'transactions', 'list', '--json', '--topic', 'orders')).stdout)
  t.match(json, [
    { transactionalId: 'billing-1', state: 'Ongoing', timeoutMs: 300_000 },
    { transactionalId: 'billing-2' }
  ])

  const described = await run(t, 'transactions', 'describe', '--id', 'billing-1', '--id', 'billing-2')
  t.match(described, {
    code: 0,
    stdout:
      /^billing-1 {2}Ongoing {2}open for \w+ {2}time-out 5m[\s\S]*│ orders │ \d +│ 0 +│ 0 +│ 2 +│ 2 +│[\s\S]*holds up 2 offsets in 1 partition\n[\s\S]*billing-2 [\s\S]*│ 1 +│ 0 +│ 2 +│ 0 +│[\s\S]*┘\nis behind an older transaction in 1 partition, and holds up consumers there when that one has ended\n$/
  })
  t.equal(await consumed(), '')
  t.equal(await consumed('--isolation', 'read-uncommitted'), 'a\na\n')
  first.end()
  second.end()
  await Promise.all([first.ended, second.ended])
  t.equal(await consumed(), 'a\na\n')
  t.match(await run(t, 'transactions', 'list', '--all'), { code: 0, stdout: /│ billing-1 +│ CompleteCommit │ - / })
})

t.test('abort: readers go on, and the producer is told and lives on', async t => {
  const producer = client.producer({ transactionalId: 'aborted' })
  const { end, ended } = await hold(producer, 'orders', 'b')
  t.match(await run(t, 'transactions', 'abort', '--id', 'aborted'), {
    code: 0,
    stdout: 'aborted the transaction of aborted\n'
  })
  end()
  await t.rejects(ended, { code: 'TRANSACTION_ABORTED', canRetry: true, message: /an operator aborted it/ })
  await producer.transaction(async tx => {
    await tx.send({ topic: 'orders', key: 'a', value: 'c' })
  })
  t.equal(await consumed(), 'a\na\nc\n')
  t.match(await run(t, 'transactions', 'abort', '--id', 'aborted'), {
    code: 7,
    stderr: /^ringmq: aborted has no open transaction; the last one was committed\n$/
  })
})

t.test('abort: a transaction that its producer ends first is not reported as aborted', async t => {
  const cases = [[1, /was not aborted: its producer committed it first\n$/], [2, /PRODUCER_FENCED|fenced/]] as const
  for (const [commits, stderr] of cases) {
    const producer = client.producer({ transactionalId: `quick-${commits}` })
    const { end, ended } = await hold(producer, 'payments', 'a')
    // The command has found the transaction open, and its request is delayed.
    const { abort } = TransactionAdmin.prototype
    t.teardown(() => {
      TransactionAdmin.prototype.abort = abort
    })
    TransactionAdmin.prototype.abort = async function (transaction) {
      TransactionAdmin.prototype.abort = abort
      end()
      await ended
      if (commits === 2) await producer.transaction(async tx => await tx.send({ topic: 'payments', value: 'b' }))
      return await abort.call(this, transaction)
    }
    t.match(await run(t, 'transactions', 'abort', '--id', `quick-${commits}`), { code: 7, stdout: '', stderr })
  }
})

t.test('a deleted topic is called so, and a long id is cut in the list', async t => {
  const [id, likeAnId] = [`${'x'.repeat(1022)}-7`, 'f'.repeat(32)]
  const held = [
    await hold(client.producer({ transactionalId: id }), 'drafts', 'a'),
    await hold(client.producer({ transactionalId: 'other' }), likeAnId, 'a')
  ]
  await client.admin().deleteTopic('drafts')
  const { stdout } = await run(t, 'transactions', 'list')
  t.match(stdout, /│ x{32}…x{29}-7 │.*│ \(deleted topic [0-9a-f]{8}\) 0 +│/)
  t.match(stdout, `│ ${likeAnId} 0 `)
  t.match(JSON.parse((await run(t, 'transactions', 'list', '--json')).stdout), [
    { transactionalId: id },
    { transactionalId: 'other' }
  ])
  t.match(
    (await run(t, 'transactions', 'describe', '--id', id)).stdout,
    /^x{1022}-7 [\s\S]*│ \(deleted topic [0-9a-f]{8}\) │ 0 [\s\S]*holds up no consumer\n$/
  )
  for (const { end } of held) end()
  await t.resolves(Promise.all(held.map(async ({ ended }) => await ended)), 'the commit succeeds all the same')
})

t.test('consume says when it has ended at an open transaction', async t => {
  const { end, ended } = await hold(client.producer({ transactionalId: 'slow' }), 'letters', 'a')
  t.match(await run(t, 'consume', '--topic', 'letters'), {
    code: 0,
    stdout: /^$/,
    stderr: /^note: an open transaction holds up further messages in 1 partition; see .*transactions list letters/
  })
  end()
  await ended
  await until(async () => (await run(t, 'consume', '--topic', 'letters')).stdout === 'a\n')
  t.equal((await run(t, 'consume', '--topic', 'letters')).stderr, '')
})

t.test('mistakes', async t => {
  const cases: ReadonlyArray<[args: string[], code: number, stderr: RegExp]> = [
    [['describe'], 2, /^ringmq: no transactional id named; /],
    [
      ['describe', '--id', 'billing-3'],
      4,
      /^ringmq: there is no transactional id billing-3; did you mean billing-[12]\?; see .*transactions list --all/
    ],
    [['abort', '--id', 'a', '--id', 'b'], 2, /^ringmq: more than one transactional id named; /],
    [['abort', '--id', 'nobody'], 4, /^ringmq: there is no transactional id nobody; /]
  ]
  for (const [args, code, stderr] of cases) {
    t.match(await run(t, 'transactions', ...args), { code, stderr }, args.join(' '))
  }
})
