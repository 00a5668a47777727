/** `produce` sends the fields and kinds of messages that the SDK's producers send. */
import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import { exitCode } from '../../../src/cli/failure.ts'
import { openBroker } from '../../broker/kit.ts'
import { kcat } from '../../system/kafka-clients/kcat.ts'
import { type Output, runHere } from '../in-process.ts'
import { startRingmq } from '../kit.ts'

const broker = await openBroker(t, { clock: 'manual', httpConsole: 'on' })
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
    '--message-group a --partition 0',
    '--whole',
    '--from-csv',
    '--idempotency-key=',
    '--idempotency-key a --header ringmq-id=b',
    '--idempotency-key a --header ringmq-delay-ms=1000'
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

t.test('a line takes a time as text, and a timestamp in seconds is refused', async t => {
  const send = async (topic: string, timestamp: unknown): Promise<Output> =>
    await run(`produce ${topic} --from-json --message`, JSON.stringify({ value: 'x', timestamp }))
  const recent = new Date(Date.now() - 60_000)
  t.equal((await send('times', recent.toISOString())).stderr, '')
  t.hasStrict(await stored('times'), [{ timestamp: recent.getTime() }])
  t.match(await send('times', 1_800_000_000), { code: exitCode.usage, stderr: /milliseconds, .* 1970-01-21/ })
  t.equal((await send('times', 'soon')).code, exitCode.usage)
  t.equal((await send('times', '2020-01-01')).stderr, '')
})

t.test('produce and jobs put read the same input in the same way', async t => {
  const indented = JSON.stringify({ to: 'anna' }, null, 2)
  const dir = t.testdir({ windows: Buffer.from('\uFEFFä\r\nb\r\n\r\n', 'utf16le'), indented })
  const readers = { produce: 'consume saved', 'jobs put': 'jobs reserve saved --count 9 --wait-timeout 0' }
  for (const [command, reader] of Object.entries(readers)) {
    t.match(await run(`${command} saved -`), { code: exitCode.usage, stderr: /to read stdin/ })
    t.match(await run(`${command} saved --file`, join(dir, 'indented')), { code: exitCode.usage, stderr: /--whole/ })
    await run(`${command} saved --file`, join(dir, 'windows'))
    await run(`${command} saved --whole --file`, join(dir, 'indented'))
    await run(`${command} saved - --raw`)
    t.equal((await run(reader)).stdout, `ä\nb\n${indented}\n-\n`, command)
  }
})

t.test("each whole form of the console's export is imported with the oldest message first", async t => {
  const texts = ['{"n":12345678901234567890}', '=1+1', "'a", '', 'a,"b"\r\n\r\n""', '\uFEFF\0ü', '"']
  const messages = [
    ...texts.map(text => ({ key: text, value: text, headers: [{ name: text, value: text }] })),
    { keyBase64: '+/8=', valueBase64: '/wA=', headers: [{ name: 'h', valueBase64: '/w==' }, { name: 'h' }] },
    { value: null }
  ]
  const path = join(t.testdir({ lines: messages.map(one => JSON.stringify(one)).join('\n') }), 'lines')
  await run('produce exported --from-json --file', path)
  const contentOf = async (topic: string) => (await stored(topic)).map(one => ({ ...one, topic: '' }))
  const original = await contentOf('exported')
  t.equal(original.length, messages.length)
  const importOf = async (query: string, topic: string, flag = query.includes('csv') ? 'csv' : 'json') => {
    const response = await fetch(`http://${broker.address}/api/v1/topics/exported/messages/export?${query}`)
    writeFileSync(path, await response.bytes())
    return await run(`produce ${topic} --from-${flag} --file`, path)
  }
  const queries = ['as=text', 'as=json', 'as=base64', 'order=newest', 'format=csv', 'format=csv&order=newest']
  for (const [index, query] of queries.entries()) {
    t.match(await importOf(query, `imported-${index}`), { code: 0 }, query)
    t.strictSame(await contentOf(`imported-${index}`), original, query)
  }
  t.match(await importOf('truncate=3', 'cut'), { code: exitCode.usage, stderr: /cut off.*no message is stored/ })
  t.match(await importOf('format=csv&limit=1', 'cut', 'json'), { code: exitCode.usage, stderr: /use --from-csv/ })
  const csv = readFileSync(path, 'utf8')
  writeFileSync(path, csv.slice(1).replace('567', 'ü'), 'latin1')
  t.match(await run('produce cut --from-csv --file', path), { code: exitCode.usage, stderr: /not UTF-8/ })
  writeFileSync(path, csv.slice(0, -5))
  t.match(await run('produce cut --from-csv --file', path), {
    code: exitCode.usage,
    stderr: /line 2 .*Quote Not Closed/
  })
})

t.test('a JSON list does not wait for the next line of a quiet pipe', async t => {
  const { child } = startRingmq(['produce', 'lists', '--count', '1', '--broker', broker.address])
  child.stdin!.write('[1,2]\n')
  t.equal((await once(child, 'close'))[0], 0)
  t.hasStrict(await stored('lists'), [{ value: '[1,2]' }])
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
