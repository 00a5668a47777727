/** Two instances of examples/word-count.mjs count exactly, while they are killed, stopped and started again. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { openBroker } from '../../broker/kit.ts'
import { connect } from '../../client/consumer-kit.ts'
import { createCompacted } from '../../client/table/kit.ts'
import { recordsIn } from '../../client/transaction-kit.ts'
import { until } from '../../support/until.ts'
import { withSources } from './sources.ts'

const source = withSources(readFileSync(join(import.meta.dirname, '../../../examples/word-count.mjs'), 'utf8'))
const transactions = import.meta.resolve('../../../src/client/transactions/transaction-session.ts')
const folder = t.testdir({
  'word-count.mjs': source,
  // A random kill rarely meets these moments. With CRASH, the process kills itself at its third commit of counts.
  'crash.mjs': `
    import { TransactionSession } from '${transactions}'
    const { commit } = TransactionSession.prototype
    let commits = 0
    TransactionSession.prototype.commit = async function (identity) {
      if (!this.transactionalId.startsWith('count') || ++commits < 3) return await commit.call(this, identity)
      if (process.env.CRASH === 'after') await commit.call(this, identity)
      if (process.env.CRASH === 'abort' && commits % 3 === 0) throw new Error('no commit')
      if (process.env.CRASH === 'abort') return await commit.call(this, identity)
      process.kill(process.pid, 'SIGKILL')
    }`
})
const broker = await openBroker(t)
const client = connect(t, broker)
const admin = client.admin()
await admin.createTopic({ name: 'lines', partitions: 4 })
await createCompacted(client, 'word-counts', 4, { 'segment.ms': '1000', 'min.cleanable.dirty.ratio': '0' })

function start (name: string, crash?: 'before' | 'after' | 'abort'): ChildProcess {
  const child = spawn(process.execPath, [...crash ? ['--import', './crash.mjs'] : [], 'word-count.mjs', name], {
    cwd: folder,
    env: { ...process.env, NODE_OPTIONS: '--no-warnings', RINGMQ_BROKER: broker.address, CRASH: crash },
    stdio: ['ignore', 'ignore', 'inherit']
  })
  t.teardown(() => child.kill('SIGKILL'))
  return child
}

const words = 'the quick brown fox jumps over lazy dogs and cats'.split(' ')
const expected: Record<string, number> = {}
const enough = new AbortController()
const feeding = (async () => {
  for (let n = 0; !enough.signal.aborted; n++) {
    const line = [words[n % 10]!, words[n % 7]!, words[n % 3]!]
    for (const word of line) expected[word] = (expected[word] ?? 0) + 1
    await client.producer({ linger: 50 }).send({ topic: 'lines', value: line.join(' ') })
  }
})()

const counters = async (): Promise<string[]> => (await admin.getGroupInfo('count'))?.members?.map(({ id }) => id) ?? []
const counted = async (): Promise<number> =>
  (await admin.getGroupInfo('count'))?.offsets.reduce((sum, { offset }) => sum + offset, 0) ?? 0

async function progress (): Promise<void> {
  const before = await counted()
  await until(async () => await counted() > before + 30, 'counting continues')
}

/** A killed instance stays a member until its successor joins, so only a new member id shows that the latter runs. */
async function running (name: string, crash?: 'abort'): Promise<ChildProcess> {
  const known = await counters()
  const child = start(name, crash)
  await until(async () => (await counters()).some(id => !known.includes(id)), `${name} has joined`)
  await progress()
  return child
}

t.test('the counts are exact', async t => {
  const steady = await running('one', 'abort')
  for (const moment of ['before', 'after'] as const) {
    t.strictSame(await once(start('two', moment), 'exit'), [null, 'SIGKILL'], `killed ${moment} a commit`)
  }
  const leaving = await running('two')
  leaving.kill('SIGTERM')
  t.strictSame(await once(leaving, 'exit'), [0, null], 'an instance stops cleanly, and the other takes over')
  await progress()
  await until(
    async () => (await recordsIn(broker.address, 'word-counts', 'read-uncommitted'))[0]!.offset > 0,
    'the next instance loads compacted counts'
  )
  steady.kill('SIGKILL')
  await once(steady, 'exit')
  await running('one')

  enough.abort()
  await feeding
  const total = Object.values(expected).reduce((sum, count) => sum + count)
  const counts = client.table({ topic: 'word-counts', deserializers: { key: String, value: Number } })
  await until(async () => {
    await counts.catchUp()
    return Iterator.from(counts.values()).reduce((sum, count) => sum + count, 0) >= total
  }, 'all words are counted')
  t.strictSame(Object.fromEntries(counts), expected)
})
