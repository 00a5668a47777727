/** The defaults of topics through the command line. */
import t from 'tap'
import type * as sdk from '../../../src/index.ts'
import { openBroker } from '../../broker/kit.ts'
import { runHere } from '../in-process.ts'

t.test('defaults are set by either name and with units, listed with their sources, and removed', async t => {
  const { address } = await openBroker(t, { logRetentionBytes: 5e9 })
  const run = async (line: string) => await runHere(t, [...line.split(' '), '--broker', address])
  const listed = async () =>
    JSON.parse((await run('cluster defaults --json')).stdout)
      .filter(({ name }: sdk.TopicDefault) => name.startsWith('retention.'))
  await run('cluster defaults --set retention.ms=1d --set log.retention.bytes=1GiB')
  t.has(await listed(), [
    { name: 'retention.bytes', value: '1073741824', source: 'cluster', fallback: '5000000000' },
    { name: 'retention.ms', value: '86400000', source: 'cluster', fallback: '604800000' }
  ])
  await run('cluster defaults --set retention.ms= --set retention.bytes= --set cleanup.policy=compact')
  t.match(await listed(), [{ source: 'broker' }, { value: '604800000', source: 'default' }])
  for (const value of ['1d', '']) {
    t.match(await run(`cluster defaults --set retension.ms=${value}`), { stderr: /did you mean retention.ms/ })
  }
  await run('topic create prices')
  t.match(await run('topic alter prices --set cleanup.policy=delete'), { stderr: /retention now deletes old keys/ })
  t.equal((await run('topic alter prices --set cleanup.policy=')).stderr, '')
})

t.test('a slip that could empty every topic changes no default', async t => {
  const { address } = await openBroker(t)
  const run = async (flags: string) =>
    await runHere(t, ['cluster', 'defaults', ...flags.split(' '), '--broker', address])
  await run('--set retention.ms=90d')
  const before = await run('--json')
  const slips = {
    'retention.ms=30': /write 30d/,
    'log.retention.ms=168': /168 needs a unit/,
    'retention.ms=6M': /is not a duration/,
    'retention.ms': /has no value/
  }
  for (const [slip, stderr] of Object.entries(slips)) {
    t.match(await run(`--set segment.ms=1d --set ${slip}`), { code: 2, stderr }, slip)
  }
  t.same(await run('--json'), before)
  for (const value of ['30ms', '6m', '86400000', '-1']) t.equal((await run(`--set retention.ms=${value}`)).code, 0)
})

t.test('a default of compact stops neither schedules nor benchmarks, and its removal is explained', async t => {
  const { address } = await openBroker(t)
  const run = async (line: string) => await runHere(t, [...line.split(' '), '--broker', address])
  await run('topic create reports')
  t.has(await run('schedule set daily --topic reports --every 1d --message go'), { code: 0 })
  const compact = 'cluster defaults --set cleanup.policy=compact'
  t.match(await run(compact), { stderr: /would stop the schedules of topic reports/ })
  t.has(await run('schedule trigger daily --topic reports'), { code: 0 })
  await run('topic alter reports --set cleanup.policy=delete')
  t.has(await run(compact), { code: 0, stderr: '' })
  t.has(await run('bench latency --rate 1 --partitions 1 --duration 1s'), { code: 0 })
  t.match(await run('cluster defaults --set log.cleanup.policy='), { stderr: /retention now deletes old keys/ })
})
