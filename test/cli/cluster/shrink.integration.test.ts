/** Three brokers shrink to two and to one, and keep what their internal topics hold. */
import t from 'tap'
import { RingMQ } from '../../../src/index.ts'
import { Brokers } from '../../support/brokers.ts'
import { until } from '../../support/until.ts'
import { runHere } from '../in-process.ts'

t.test('consumer groups, share groups, transactions and jobs do not stand in the way of a drain', async t => {
  const brokers = await Brokers.three(t, { runsHere: true, logFlush: 'os', brokerSessionMs: 10_000 })
  const { address } = brokers.running.get(0)!
  const run = async (line: string) =>
    await runHere(t, ['cluster', ...line.split(' '), '--broker', address, '--timeout', '1m'])
  const client = new RingMQ({ brokers: address, timeout: '1m' })
  t.teardown(async () => await client.close())
  await client.admin().createTopic({ name: 'orders', partitions: 1, replicas: 3 })

  /** Each group must get only the new message. */
  const useAll = async (value: string): Promise<void> => {
    await client.producer({ transactionalId: 'shop' }).transaction(async tx =>
      await tx.send({ topic: 'orders', value })
    )
    const options = { topics: ['orders'] }
    for (const consumer of [
      client.consumer({ group: 'billing', ...options }),
      client.shareConsumer({ group: 'mails', ...options })
    ]) {
      const got: string[] = []
      const running = consumer.forEach(message => got.push(String(message.value)))
      await until(() => got.includes(value))
      await consumer.close()
      await running
      t.same(got, [value])
    }
  }
  await useAll('three')
  const job = await client.jobs().put('mail', 'kept')
  t.match(
    await run('drain b2'),
    { code: 7, stderr: /orders.*\/0 has replicas on brokers/ },
    "a user's topic never shrinks"
  )

  for (const [index, staying] of [[2, 'b0,b1'], [1, 'b0']] as const) {
    for (const { name } of await client.admin().listTopics()) {
      t.match(await run(`move ${name} 0 --to ${staying} --replicas ${index} --wait`), { code: 0 }, name)
    }
    const { code, stdout, stderr } = await run(`drain b${index} --wait --wait-timeout 2m --json`)
    t.equal(code, 0, stderr)
    const sizes = JSON.parse(stdout).moves.map(({ to }: { to: number[] }) => to.length)
    t.same(sizes, Array(33).fill(index), 'the plan shrinks all internal partitions')
    await brokers.stop(index)
    await until(async () => (await run(`remove b${index}`)).code === 0)
    await useAll(staying)
    t.equal(String((await client.jobs().peek(job))?.body), 'kept')
  }
  t.match(await run('drain b0'), { code: 7, stderr: /no other broker is left/ })
})
