/** Tests the half commands against a running broker. */
import t from 'tap'
import { half, prepare } from '../../broker/halves.ts'
import { openBroker, openClient } from '../../broker/kit.ts'
import { createTopic } from '../../broker/requests.ts'
import { type Output, runHere } from '../in-process.ts'

t.test('an operator finds what is in doubt, and decides it', async t => {
  const broker = await openBroker(t)
  const client = await openClient(t, broker)
  const run = async (...args: string[]): Promise<Output> =>
    await runHere(t, ['half', ...args, '--broker', broker.address])
  t.match(await run('list', '--all'), { code: 0, stdout: 'no half message waits for a decision\n' })
  const prefix = (await createTopic(client, 'orders', 1, { 'ringmq.half.timeout.ms': '0' })).slice(0, 8)
  const { baseOffset } = await prepare(client, [
    half('shop/order 1', 'x', { 'ringmq-check-after-ms': '3600000' }),
    half('shop/2'),
    half('bank/3')
  ])
  const [a, b, c] = [0, 1, 2].map(i => `${prefix}-0-${baseOffset + i}`) as [string, string, string]
  t.match(await run('list'), { code: 0, stdout: /^no half message is in doubt; --all also lists .*checked\n$/ })
  t.match(await run('list', '--all', '--topic', 'orders'), {
    code: 0,
    stdout: new RegExp(`│ ${a} │ orders │ shop +│ order 1 +│ next check in \\d+[hm].* +│ 0 +│ \\d+ B +│\n`)
  })
  t.match(await run('list', '--all', '--count', '2'), {
    code: 0,
    stdout: /no producer for \d+/,
    stderr: 'there are more; see them with --count N\n'
  })
  t.match(JSON.parse((await run('list', '--all', '--json')).stdout), [
    { id: a, group: 'shop', transactionId: 'order 1', state: 'prepared', checks: 0 },
    { id: b },
    { id: c, group: 'bank' }
  ])

  t.match(await run('commit', a, b), {
    code: 0,
    stdout: new RegExp(`^${a} was delivered: orders, partition 0, offset \\d+\n${b} was delivered`)
  })
  t.match(await run('rollback', c, a), {
    code: 7,
    stdout: `${c} was rolled back\n`,
    stderr: new RegExp(`1 message cannot be rolled back: ${a} was delivered`)
  })
  t.match(await run('commit', `${prefix}-0-999`), { code: 7, stderr: /cannot be committed: .* is not known/ })
  t.match(await run('commit', 'order'), { code: 2, stderr: /"order" is not a half message id/ })
  t.match(await run('commit'), { code: 2 })
})
