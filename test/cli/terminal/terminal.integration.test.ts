/** What commands do differently on a real terminal, which util-linux's `script` provides. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { RingMQ } from '../../../src/index.ts'
import { openBroker } from '../../broker/kit.ts'
import { builtCommand } from '../../support/start-command.ts'
import { runHere } from '../in-process.ts'
import { follow } from '../kit.ts'

const needsLinux = { skip: process.platform !== 'linux' && 'needs the script of Linux', timeout: 300_000 }
const broker = await openBroker(t)
const at = `--broker ${broker.address}`
const run = async (line: string): Promise<string> => (await runHere(t, `${line} ${at}`.split(' '))).stdout

/** The output begins with the command's process id. */
function onTerminal (t: Test, line: string) {
  const script = `echo $$; exec "${process.execPath}" "${builtCommand()}" ${line}`
  const child = spawn('script', ['-qec', script, '/dev/null'], { env: { ...process.env, NODE_OPTIONS: '' } })
  t.teardown(() => child.kill())
  return { ...follow(child), code: once(child, 'close').then(([code]) => code as number) }
}

t.test('a command that may destroy unread data asks first', needsLinux, async t => {
  const answer = async (line: string, text: string): Promise<{ code: number, question: string }> => {
    const { child, until, code } = onTerminal(t, `${line} ${at}`)
    const question = await until(/Continue\? \[y\/N\]/)
    child.stdin!.write(text)
    return { code: await code, question }
  }
  const client = new RingMQ({ brokers: broker.address })
  t.teardown(async () => await client.close())
  for (const line of ['produce orders a --count 3', 'consume orders --group g --count 1', 'jobs put mail a']) {
    await run(line)
  }
  await client.deadLetters({ topic: 'orders', group: 'g' })
    .handleFailedMessage({ topic: 'orders', partition: 0, offset: 0, value: 'a' }, new Error('failed'))
  const questions = {
    'topic delete orders': `On ${broker.address}, this will delete topic orders`,
    'topic delete-records orders --before 2': 'up to 2 messages in 1 partition',
    'topic alter orders --set retention.ms=1s':
      'does not keep with retention.ms=1000, read or not. They go only with their whole file',
    'jobs empty mail --state ready': 'every ready job of tube mail',
    'dlq drop --topic orders --all': 'all dead letters of orders for group g',
    'group delete g': 'make group g forget'
  }
  for (const [line, question] of Object.entries(questions)) t.match(await answer(line, '\n'), { code: 1, question })
  t.match(await answer('topic delete orders', '\x04'), { code: 130 })
  t.equal(await run('consume orders'), 'a\na\na\n')

  t.match(await answer('topic delete-records orders --before 2', 'y\n'), { code: 0 })
  t.equal(await run('consume orders'), 'a\n')
  t.equal(await onTerminal(t, `topic alter orders --set retention.ms=90d ${at}`).code, 0, 'a longer retention')
  t.equal(await onTerminal(t, `topic delete orders --yes ${at}`).code, 0)
})

t.test('an abort spares the transaction that begins while it asks', needsLinux, async t => {
  await using client = new RingMQ({ brokers: broker.address })
  const producer = client.producer({ transactionalId: 'booker' })
  let command!: ReturnType<typeof onTerminal>
  await producer.transaction(async transaction => {
    await transaction.send({ topic: 'booked', value: 'slow' })
    command = onTerminal(t, `transactions abort booker ${at}`)
    await command.until(/that began .* ago[^]*\[y\/N\]/)
  })
  await producer.transaction(async transaction => {
    await transaction.send({ topic: 'booked', value: 'healthy' })
    command.child.stdin!.write('y\n')
    await command.until(/nothing was aborted/)
  })
  t.not(await command.code, 0)
})

t.test('SIGHUP stops a broker in order, and makes a command fail', needsLinux, async t => {
  const hangUp = async (line: string, ready: RegExp): Promise<number> => {
    const { until, code } = onTerminal(t, line)
    process.kill(parseInt(await until(ready)), 'SIGHUP')
    return await code
  }
  const dir = join(t.testdir(), 'data')
  t.equal(await hangUp(`broker --threads 1 --bind-port 0 --jobs-port 0 --data-dir "${dir}"`, /consume demo/), 0)
  t.notOk(existsSync(join(dir, 'meta', 'running')))
  await run('produce followed first')
  t.equal(await hangUp(`consume followed --follow ${at}`, /first/), 129)
})
