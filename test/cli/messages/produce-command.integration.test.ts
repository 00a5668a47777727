/** `produce` sends the fields and kinds of messages that the SDK's producers send. */
import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import { exitCode } from '../../../src/cli/failure.ts'
import { openBroker } from '../../broker/kit.ts'
import { kcat } from '../../system/kafka-clients/kcat.ts'
import { type Output, runHere } from '../in-process.ts'
import { startRingmq } from '../kit.ts'

const broker = await openBroker(t, { clock: 'manual' })
const run = async (words: string, ...more: string[]): Promise<Output> =>
  await runHere(t, [...words.split(' '), ...more, '--broker', broker.address])
const stored = async (topic: string): Promise<object[]> =>
  (await run('consume --json --topic', topic)).stdout.split('\n').slice(0, -1).map(line => JSON.parse(line))

t.test('headers and a timestamp', async t => {
  await run('produce --topic plain --message x --count 2 --header a=b=c --header a= --timestamp 2020-01-01')
  const headers = [{ name: 'a', value: 'b=c' }, { name: 'a', value: '' }]
  t.hasStrict(await stored('plain'), [0, 1].map(offset => ({ offset, headers, timestamp: Date.UTC(2020, 0) })))
})

t.test('the lines of consume --json come back as they were, and a wrong line is named', async t => {
  const messages = [
    { key: 'a', valueBase64: '/wA=', headers: [{ name: 'h', value: null }] },
    { keyBase64: '/w==', value: null }
  ].map((message, offset) => ({ topic: 'copy', partition: 0, offset, timestamp: 1e12 * offset, ...message }))
  const lines = [...messages, { key: 'a' }].map(message => JSON.stringify(message)).join('\n')
  t.match(await run('produce --topic copy --from-json --file', join(t.testdir({ lines }), 'lines')), {
    code: exitCode.usage,
    stderr: /line 3 .* has no value;.* 2 messages are stored/
  })
  t.strictSame(await stored('copy'), messages)
})

t.test('a delay header acts in a written line, but not in the copy of a stored message', async t => {
  const headers = [{ name: 'ringmq-delay-ms', value: '3600000' }]
  const lines = [{ value: 'written', headers }, { value: 'copied', headers, offset: 7 }].map(one => JSON.stringify(one))
  await run('produce --topic delays --from-json --file', join(t.testdir({ lines: lines.join('\n') }), 'lines'))
  t.match(await stored('delays'), [{ value: 'copied' }])
})

t.test('blank lines between JSON are skipped, and indented JSON gets advice', async t => {
  const [a, b] = [{ value: 'a' }, { value: 'b' }]
  const dir = t.testdir({
    blanks: ['\uFEFF', JSON.stringify(a), '  \t', '', JSON.stringify(b), '{}'].join('\r\n'),
    indented: JSON.stringify(a, null, 2),
    indentedList: JSON.stringify([a, b], null, 2),
    list: JSON.stringify([a, b])
  })
  const send = async (name: string) => await run('produce --topic blanks --from-json --file', join(dir, name))
  t.match(await send('blanks'), { stderr: /line 6 .* no value;.* 2 messages are stored \(non-blank lines 1 to 2\)/ })
  for (const name of ['indented', 'indentedList', 'list']) {
    t.match(await send(name), { code: exitCode.usage, stderr: /line 1 .*jq -c/ })
  }
  t.match((await stored('blanks')).map(({ value }: any) => value).join(), /^a,b$/)
})

t.test('a copy with --key-hash crc32 keeps each key in the partition that kcat has chosen', async t => {
  await kcat.prepare()
  for (const topic of ['by-kcat', 'by-cli']) await run(`topic create ${topic} --partitions 7`)
  const sending = promisify(execFile)('kcat', ['-P', '-K:', '-b', broker.address, '-t', 'by-kcat'])
  sending.child.stdin!.end(Array.from({ length: 50 }, (_, i) => `käufer-${i}:x\n`).join(''))
  await sending
  const lines = (await run('consume by-kcat --json')).stdout
  await run('produce by-cli --from-json --key-hash crc32 --file', join(t.testdir({ lines }), 'lines'))
  const places = async (topic: string) => (await stored(topic)).map((one: any) => `${one.key} ${one.partition}`).sort()
  const copied = await places('by-cli')
  t.equal(copied.length, 50)
  t.same(copied, await places('by-kcat'))
})

t.test('delayed and ordered messages', async t => {
  t.match(await run('produce --topic later --message x --delay 1h --header a=b'), { code: 0 })
  t.same(await stored('later'), [])
  await broker.clock.advance('1h')
  t.match(await stored('later'), [{ value: 'x', headers: [{ name: 'a' }, { name: 'ringmq-created-at' }] }])

  const lines = Array.from({ length: 6000 }, (_, i) => `${i}\n`).join('')
  await run('produce --topic ordered --message-group anna --file', join(t.testdir({ lines }), 'lines'))
  await run('topic add-partitions --topic ordered --partitions 7')
  await run('produce --topic ordered --message-group anna --message last')
  t.equal((await run('consume --topic ordered --partition 0')).stdout, `${lines}last\n`)
  t.match(await run('produce --topic later --message x --delay 100d'), { stderr: /no message is stored/ })
})

t.test('wrong flags and lines store nothing', async t => {
  const flags = [
    '--header a',
    '--timestamp soon',
    '--delay 5',
    '--key-hash md5',
    '--key-hash crc32 --delay 1s',
    '--delay 1s --acks 0',
    '--message-group a --partition 0'
  ]
  const lines = [
    'x',
    'null',
    '{"value":1}',
    '{"valueBase64":"?"}',
    '{"value":"","headers":{}}',
    '{"value":"","kye":""}'
  ]
  for (const wrong of [...flags.map(flag => `x ${flag}`), ...lines.map(line => `${line} --from-json`)]) {
    t.match(await run(`produce --topic none --message ${wrong}`), { code: exitCode.usage }, wrong)
  }
  t.same(await stored('none'), [])
})

t.test('a line takes a time as text, and a timestamp in seconds gets a note', async t => {
  const send = async (topic: string, timestamp: unknown): Promise<Output> =>
    await run(`produce ${topic} --from-json --message`, JSON.stringify({ value: 'x', timestamp }))
  const recent = new Date(Date.now() - 60_000)
  t.equal((await send('times', recent.toISOString())).stderr, '')
  t.hasStrict(await stored('times'), [{ timestamp: recent.getTime() }])
  t.match(await send('times', 1_800_000_000), { code: 0, stderr: /means 1970-01-21, .*not seconds/ })
  t.equal((await send('times', 'soon')).code, exitCode.usage)
  t.equal((await send('times', '2020-01-01')).stderr, '')
})

t.test('lines that end with a carriage return alone get a note', async t => {
  const dir = t.testdir({ bare: 'a\rb\r', windows: 'a\r\n' })
  for (const command of ['produce returns --file', 'jobs put returns --file']) {
    t.match(await run(command, join(dir, 'bare')), { code: 0, stderr: /read as one line/ })
    t.notMatch((await run(command, join(dir, 'windows'))).stderr, /read as one line/)
  }
})

t.test('a quiet pipe does not keep the command from ending', async t => {
  await run('topic create quiet --config max.message.bytes=1000')
  const start = (...flags: string[]) => {
    const { child, stderr } = startRingmq(['produce', 'quiet', ...flags, '--broker', broker.address])
    return { stdin: child.stdin!, ended: once(child, 'close').then(([code]) => ({ code, stderr: stderr() })) }
  }
  const [none, one] = [start('--count', '0'), start('--count', '1')]
  one.stdin.write('first\n')
  t.match(await Promise.all([none.ended, one.ended]), [{ code: 0 }, { code: 0 }], 'after --count lines')
  t.equal((await stored('quiet')).length, 1)
  for (const flags of [['--compression', 'gzip'], ['--message-group', 'a']]) {
    const { stdin, ended } = start(...flags)
    stdin.write(`${randomBytes(2000).toString('hex')}\n`)
    t.match(await ended, { code: exitCode.rejected, stderr: /no message is stored/ }, `at a failure with ${flags[0]}`)
  }
})
