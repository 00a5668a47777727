/** The recommended spellings, their other names, and the layout of the help. */
import t from 'tap'
import { brokerConfig, settingFlag, settingNames } from '../../src/config/config.ts'
import { openBroker } from '../broker/kit.ts'
import { runHere } from './in-process.ts'

const { address } = await openBroker(t)
const run = async (line: string) => await runHere(t, ['--broker', address, ...line.split(' ')])
const json = async (line: string) => JSON.parse((await run(`${line} --json`)).stdout)

t.test('a name is an argument or a flag', async t => {
  for (const words of ['notes a', '--topic notes b', 'notes --message c', '--key k notes d', 'notes -- --e']) {
    t.match(await run(`produce ${words}`), { code: 0 }, words)
  }
  t.match(await run('consume notes'), { stdout: /^a\nb\nc\nd\n--e\n$/ })
  t.match(await run('topic delete notes --topic other'), { code: 2 })
  t.match(await run('produce notes two words'), { code: 2 })
  await run('jobs put --tube mail hello')
  t.match(await run('jobs reserve other --tube mail'), { stdout: /^hello\n$/ })
})

t.test('a flag and its other name mean the same', async t => {
  await run('topic create kept --config retention.ms=1h --set segment.ms=1m')
  t.same((await json('topic describe kept')).settings, { 'retention.ms': '3600000', 'segment.ms': '60000' })
  t.same(brokerConfig({ discoveryType: 'static' }), brokerConfig({ discoveryType: 'memory' }))
})

t.test('commands can be repeated, and say in JSON what they did', async t => {
  for (const created of [true, false]) {
    t.same(await json('topic create once --set ringmq.dedup=id --if-not-exists'), { topic: 'once', created })
    t.match(await json('produce once paid --idempotency-key p'), { messages: 1, duplicates: created ? 0 : 1 })
  }
  t.match(await run('produce once --idempotency-key p'), { code: 2, stderr: /names one message/ })
})

t.test('consume --group commits exactly what it has printed', async t => {
  for (const text of 'abcd') await run(`produce letters ${text}`)
  const read = async (flags: string) => (await run(`consume letters --group readers${flags}`)).stdout
  t.equal(await read(' --count 1'), 'a\n')
  t.equal(await read(' --follow --count 2'), 'b\nc\n')
  t.equal(await read(''), 'd\n')
  t.equal(await read(''), '')
  t.match(await run('consume letters --group readers --from 0'), { code: 2, stderr: /exclude each other/ })
})

t.test('the help is grouped and wrapped, and leaves out other names', async t => {
  const help = async (...words: string[]) => (await runHere(t, [...words, '--help'])).stdout
  const [top, broker, send] = [await help(), await help('broker'), await help('delay', 'send')]
  t.match(top, /^Jobs and schedules:\n {2}jobs /m)
  t.match(broker, /^Storage:\n {2}--log-flush /m)
  t.same(settingNames.filter(name => !broker.includes(`  ${settingFlag(name)} `)), [])
  t.notMatch(top + send, /create-topic|--level/)
  t.same((top + broker).split('\n').filter(line => line.length > (process.stdout.columns || 80)), [])
  t.match(await runHere(t, ['broker', '--version']), { code: 0, stdout: /^\d+\.\d+/ })
})
