/** Tests the delay commands against a broker with a manual clock. */
import t from 'tap'
import { exitCode } from '../../../src/cli/failure.ts'
import { openBroker } from '../../broker/kit.ts'
import { type Output, runHere } from '../in-process.ts'

const broker = await openBroker(t, { clock: 'manual' })
const run = async (...args: string[]): Promise<Output> =>
  await runHere(t, ['delay', ...args, '--broker', broker.address])
const send = async (...args: string[]): Promise<string> => {
  const { code, stdout, stderr } = await run('send', '--topic', 'orders', '--message', 'x', '--json', ...args)
  if (code !== 0) throw new Error(stderr)
  return JSON.parse(stdout).id
}

t.test('a message from its sending to its delivery', async t => {
  t.match(await run('stats'), { code: 0, stdout: /^there are no delayed messages yet; send one with: .*delay send/ })
  const sent = await run(
    'send',
    '--topic',
    'orders',
    '--message',
    'check payment',
    '--delay',
    '30m',
    '--header',
    'a=b=c',
    '--delay-name',
    'order 17'
  )
  t.match(sent, { code: 0, stdout: /^[0-9a-f]{8}-0-0 \(order 17\) is due at \d{4}-.*Z \(in (29|30)m.*\)\n$/ })
  const id = sent.stdout.split(' ')[0]!
  for (const name of [[id], ['--topic', 'orders', '--delay-name', 'order 17']]) {
    t.match(await run('query', ...name), { code: 0, stdout: sent.stdout.split(' (in')[0] })
  }
  t.match(await run('list', '--topic', 'orders'), {
    code: 0,
    stdout: new RegExp(`│ id +│ name +│ due +│ +│ size +│\n[^]*│ ${id} │ order 17 │ \\d{4}-`)
  })
  t.match((await run('stats')).stdout, /│ orders │ 1 +│ \d+ B +│ in \d+m.* │ 0 +│ 0 +│ 0 +│/)
  t.match(await run('why', id), { code: 0, stdout: /is due at .*\n {2}topic orders, partition 0, led by broker 1\n$/ })

  await broker.clock.advance('30m')
  t.match(await run('query', id), { code: 0, stdout: `${id} was delivered: orders, partition 0, offset 2\n` })
  t.match(await run('why', id), {
    code: 0,
    stdout: /was delivered.*\n.*\n {2}created at .*Z\n {2}delivered at .*Z, (29|30)m.* later\n$/
  })
  t.match(await run('cancel', id), {
    code: 7,
    stdout: '',
    stderr: `ringmq: 1 message cannot be cancelled: ${id} was delivered: orders, partition 0, offset 2\n`
  })
  t.match(await run('list', '--topic', 'orders'), { code: 0, stdout: 'no message of orders waits\n' })
  t.match((await run('stats', '--topic', 'orders')).stdout, /│ 0 +│ 0 +│ 0 B +│ - +│ 1 +│/)
})

t.test('messages get another time, or are cancelled', async t => {
  const ids = [
    await send('--level', '2h'),
    await send('--level', '18'),
    await send('--at', '2100-01-01').catch(error => String(error))
  ]
  t.match(ids[2], /ringmq\.delay\.max/)
  t.match(await run('reschedule', ids[0]!, '--delay', '1h', '--json'), { code: 0, stdout: /"state": "waiting"/ })
  t.match(await run('reschedule', ids[0]!, '--at', new Date(broker.clock.now + 5000).toISOString()), {
    code: 0,
    stdout: /\n$/
  })
  await broker.clock.advance('5s')
  t.match(await run('cancel', ids[0]!, ids[1]!), {
    code: 7,
    stdout: `${ids[1]} was cancelled\n`,
    stderr: /1 message cannot be cancelled: .* was delivered/
  })
  t.match(await run('reschedule', `${ids[0]}99`, '--delay', '0s'), {
    code: 7,
    stderr: /1 message cannot be rescheduled: .* is not known/
  })
  t.match(await run('query', ids[1]!, ids[0]!), { code: 0, stdout: /was cancelled\n.* was delivered.*\n$/ })
})

t.test('a topic that a message makes is named, as its name may be misspelt', async t => {
  t.match(await run('send', '--topic', 'ordres', '--message', 'x', '--delay', '1h'), {
    code: 0,
    stdout: /is due/,
    stderr: 'there was no topic ordres: the broker created it\n'
  })
  t.match(await run('send', '--topic', 'ordres', '--message', 'x', '--delay', '1h'), { code: 0, stderr: '' })
})

t.test('a list ends at its count, and says so', async t => {
  const dueAt = async (day: string): Promise<string> =>
    await send('--at', `${new Date(broker.clock.now + Number(day) * 86_400_000).toISOString()}`)
  const ids = [await dueAt('3'), await dueAt('1'), await dueAt('2')]
  const list = await run('list', '--topic', 'orders', '--count', '2', '--json')
  t.same(JSON.parse(list.stdout).map(({ id }: { id: string }) => id), [ids[1], ids[2]])
  t.match(list.stderr, /^there are more; .*delay stats orders/)
  const day = new Date(broker.clock.now + 2.5 * 86_400_000).toISOString()
  t.same(
    JSON.parse((await run('list', '--topic', 'orders', '--from', day, '--json')).stdout).map(({ id }: { id: string }) =>
      id
    ),
    [ids[0]]
  )
  t.equal(JSON.parse((await run('list', '--topic', 'orders', '--until', day, '--json')).stdout).length, 2)
})

t.test('why a message is not there', async t => {
  const prefix = (await send('--level', '1')).slice(0, 8)
  await runHere(t, ['produce', '--topic', 'plain', '--message', 'now', '--broker', broker.address])
  const plain = (await runHere(t, ['list-topics', '--json', '--broker', broker.address])).stdout
  const plainId = JSON.parse(plain).find(({ name }: { name: string }) => name === 'plain').id.slice(0, 8)
  const cases: ReadonlyArray<[id: string, line: RegExp]> = [
    ['00000000-0-1', /no topic whose id begins with 00000000: it was deleted/],
    [`${prefix}-7-1`, /topic orders has partitions 0 to 0, not 7/],
    [`${prefix}-0-99999`, /no message has had this id yet: the partition ends at offset \d+/],
    [`${plainId}-0-0`, /at this offset there is a message that was not delayed/]
  ]
  for (const [id, line] of cases) {
    t.match(await run('why', id), { code: 0, stdout: new RegExp(`^${id} is not known\n[^]*${line.source}`) })
  }
  t.match(
    (await run('why', '--topic', 'orders', '--delay-name', 'nobody')).stdout,
    /^no message of orders with the name nobody waits\n {2}a name finds a message only while it waits/
  )
  const name = ['--topic', 'orders', '--delay-name', 'nobody']
  t.match(await run('cancel', ...name), { code: exitCode.rejected, stderr: /no message of orders/ })
})

t.test('wrong words are explained', async t => {
  const cases: ReadonlyArray<[args: string[], stderr: RegExp, code?: number]> = [
    [['send', '--topic', 'orders', '--delay', '5s'], /no text given/],
    [['send', '--message', 'x', '--delay', '5s'], /no topic named/],
    [['send', '--topic', 'orders', '--message', 'x'], /either --delay DURATION or --at TIME/],
    [
      ['send', '--topic', 'orders', '--message', 'x', '--delay', '5s', '--delay-name', ''],
      /--delay-name: "" is not allowed; allowed: a text of 1 to 255 bytes/
    ],
    [
      ['send', '--topic', 'orders', '--message', 'x', '--delay', '5'],
      /--delay: "5" is not allowed; allowed: a duration/
    ],
    [['send', '--topic', 'orders', '--message', 'x', '--delay', '41d'], /exceeds .*ringmq\.delay\.max.*40 days/, 7],
    [['send', '--topic', 'orders', '--message', 'x', '--delay', '99999999d'], /above the limit ringmq\.delay\.max/, 7],
    [['send', '--topic', 'orders', '--message', 'x', '--delay', '9999999999d'], /--delay: .*ringmq\.delay\.max/],
    [['send', '--topic', 'orders', '--message', 'x', '--at', 'noon'], /--at: "noon" /],
    [
      ['send', '--topic', 'orders', '--message', 'x', '--level', '19'],
      /--level: "19" is not allowed; allowed: 1 to 18, or one of 1s/
    ],
    [
      ['send', '--topic', 'orders', '--message', 'x', '--level', '1', '--header', 'a'],
      /--header: "a" is not allowed; allowed: NAME=VALUE/
    ],
    [['query'], /no message named/],
    [['query', 'order-17'], /"order-17" is not a delayed message id.*--topic NAME --delay-name order-17/],
    [['cancel', '--delay-name', 'x'], /no topic named/],
    [['reschedule', '00000000-0-0'], /either --delay DURATION or --at TIME/],
    [['reschedule', '00000000-0-0', '--at', '2020-01-01'], /--at: 2020-01-01 is in the past/],
    [['list', '--topic', 'nowhere'], /there is no topic nowhere/, 4]
  ]
  for (const [args, stderr, code = 2] of cases) {
    t.match(await run(...args), { code, stdout: '', stderr }, args.join(' '))
  }
})

t.test('text of users stays text', async t => {
  const id = await send('--level', '2h', '--delay-name', 'a\nb\x1b[31m')
  t.match(await run('query', id), { stdout: /\(a\\u\{a\}b\\u\{1b\}\[31m\)/ })
  t.match(await run('list', '--topic', 'orders'), { stdout: /│ a\\u\{a\}b\\u\{1b\}\[31m │/ })
})

t.test('held messages are listed, explained, released and replaced, or expire', async t => {
  const named = ['--topic', 'orders', '--delay-name', 'ship']
  const old = await send('--delay-name', 'ship', '--hold', '1h')
  const held = await send('--delay-name', 'ship', '--hold', '1h', '--delay', '5m', '--replace', '--priority', '7')
  const forgotten = await send('--delay-name', 'forgotten', '--hold', '1h')
  t.match(await run('why', old), { stdout: /was replaced by a later message.*\n.*\n.*query by its name/ })
  t.match(await run('why', ...named), { stdout: /is held until.*\n.*\n.*5m after it is released\n.*priority is 7/ })
  t.match(await run('list', '--topic', 'orders'), { stdout: /ship .*held, expires when due; priority 7/ })
  t.match(await run('release', ...named), { code: 0, stdout: `${held} (ship) is due at` })
  await broker.clock.advance('1h')
  t.match(await run('query', held), { stdout: /was delivered/ })
  t.match(await run('release', forgotten), { code: exitCode.rejected, stderr: /cannot be released: .* expired/ })
  const sending = ['send', '--topic', 'orders', '--message', 'x']
  t.match(await run(...sending, '--hold', '1h'), { code: exitCode.usage, stderr: /hold needs a --delay-name/ })
  t.match(await run(...sending, '--delay', '1s', '--priority', '1.5'), { code: exitCode.usage, stderr: /--priority/ })
})

t.test('a query shows the key, value and headers', async t => {
  const id = await send('--delay', '1h', '--key', 'a\nb', '--header', 'h=1', '--header', 'h=2', '--partition', '0')
  t.match(await run('query', id), { stdout: '\n  key "a\\nb"  value "x"  header "h" "1"  header "h" "2"\n' })
  t.hasStrict(JSON.parse((await run('query', id, '--json')).stdout), {
    key: 'a\nb',
    value: 'x',
    headers: [{ name: 'h', value: '1' }, { name: 'h', value: '2' }]
  })
})
