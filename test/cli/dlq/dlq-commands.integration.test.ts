/** `ringmq dlq`, with messages that two groups have given up. */
import t, { type Test } from 'tap'
import { openBroker } from '../../broker/kit.ts'
import { billing, connect, order, run as consume } from '../../client/retries/kit.ts'
import { until } from '../../support/until.ts'
import { type Output, runHere } from '../in-process.ts'

const broker = await openBroker(t)
const client = connect(t, broker)
const run = async (t: Test, ...args: string[]): Promise<Output> =>
  await runHere(t, ['dlq', ...args, '--broker', broker.address])

t.test('there are none yet', async t => {
  t.match(await run(t, 'list'), { code: 0, stdout: 'no group has a topic for dead letters yet\n' })
  t.match(await run(t, 'redrive', '--topic', 'orders', '--all'), {
    code: 4,
    stderr: /^ringmq: there are no dead letters of orders; list them with: .*dlq list/
  })
})

t.test('list, show, redrive, drop', async t => {
  await order(client, ['lamp', 'book', 'chair'])
  for (const group of ['billing', 'mails']) {
    const { seen, stop } = consume(t, client, { ...billing, group, retry: { maxRetries: 0 } }, ({ value }) => {
      throw new Error(`no ${value} for ${group}`)
    })
    await until(() => seen.length === 3)
    await stop()
  }
  t.match(await run(t, 'list'), {
    code: 0,
    stdout:
      /│ topic +│ group +│ dead letters │ last failure │ kept in +│\n[\s\S]*│ orders │ billing │ 3 +│ \w+ ago +│ orders\.billing\.dlq │\n[\s\S]*│ orders │ mails /
  })
  t.match(JSON.parse((await run(t, 'list', '--topic', 'orders', '--json')).stdout), [
    { topic: 'orders', group: 'billing', deadLetters: 'orders.billing.dlq', count: 3 },
    { group: 'mails' }
  ])
  t.match(await run(t, 'show', '0-0', '--topic', 'orders'), {
    code: 2,
    stderr:
      /^ringmq: there are several dead-letter topics of orders; choose one: --topic orders --group billing, or --topic orders --group mails\n$/
  })
  t.match(await run(t, 'list', '--group', 'billing'), {
    code: 0,
    stdout: /│ 0-0 +│ lamp +│ 1 +│ \w+ ago +│ Error: no lamp for billing +│/
  })
  t.match(JSON.parse((await run(t, 'list', '--group', 'billing', '--error', 'book', '--json')).stdout), [{
    id: '0-1',
    topic: 'orders',
    partition: 0,
    offset: 1,
    key: 'book',
    value: 'book',
    headers: [{ name: 'from', value: 'shop' }],
    attempts: 1
  }])
  const first = await run(t, 'list', '--group', 'billing', '--count', '1')
  t.notMatch(first.stdout, /chair/)
  t.match(first.stderr, /^there are more; /)
  t.match(await run(t, 'show', '0-0', '--group', 'billing'), {
    code: 0,
    stdout:
      /^0-0 {2}from orders, partition 0, offset 0, sent at \S+Z\n {2}failed once[\s\S]* {2}error: Error: no lamp for billing\n {2}key: lamp\n {2}header from: shop\n {2}value: lamp\n$/
  })
  t.match(await run(t, 'show', '0-9', '--group', 'billing'), {
    code: 4,
    stderr: /^ringmq: orders\.billing\.dlq has no dead letter 0-9\n$/
  })
  t.match(await run(t, 'redrive', '0-0', '--group', 'billing'), {
    code: 0,
    stdout: 'group billing tries 1 dead letter of orders again\n'
  })
  t.match(await run(t, 'drop', '--group', 'billing', '--key', 'book'), {
    code: 0,
    stdout: 'dropped 1 dead letter of orders for group billing\n'
  })
  t.match(JSON.parse((await run(t, 'redrive', '--group', 'billing', '--all', '--json')).stdout), {
    topic: 'orders',
    group: 'billing',
    redriven: 1
  })
  t.match(await run(t, 'list', '--group', 'billing'), {
    code: 0,
    stdout: 'no dead letters of orders for group billing\n'
  })
  t.match(await run(t, 'show', '0-0', '--topic', 'orders'), { code: 0, stdout: /for mails/ }, 'only one group has some')
  t.match(await run(t, 'drop', '--all', '--topic', 'orders'), { code: 2 }, "another group's are not dropped unasked")
  const { seen } = consume(t, client, billing, () => {})
  await until(() => seen.length === 2)
  t.same(seen.toSorted(), ['chair/1', 'lamp/1'])
})

t.test('mistakes', async t => {
  const cases: ReadonlyArray<[args: string[], stderr: RegExp]> = [
    [['redrive', '--topic', 'orders'], /^ringmq: select dead letters with ids, --key, --error, or --all\n/],
    [['drop', '0-1', '--all', '--topic', 'orders'], /^ringmq: select dead letters with either --all or a filter\n/],
    [['redrive', '--all'], /^ringmq: no topic named; use --topic NAME\n/],
    [['show', 'lamp', '--topic', 'orders'], /^ringmq: ids: /]
  ]
  for (const [args, stderr] of cases) t.match(await run(t, ...args), { code: 2, stderr }, args.join(' '))
})
