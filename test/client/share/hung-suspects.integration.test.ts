/** Suspects run beside nothing else, but a handler that never ends must not stop its consumer for that. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { openBroker } from '../../broker/kit.ts'
import { until } from '../../support/until.ts'
import { Stage } from './kit.ts'

t.jobs = 4

const { address } = await openBroker(t, { logFlush: 'os', logInternalFlush: 'os' })

const startWorker = ({ name }: Stage, ...rest: string[]) =>
  spawn(process.execPath, [join(import.meta.dirname, 'crashing-worker.ts'), address, name, ...rest], {
    stdio: 'ignore'
  })

async function withMessage (t: Test, before: string[] = []): Promise<Stage> {
  const stage = new Stage(t, address)
  await stage.client.admin().createTopic({ name: stage.name, partitions: 1 })
  await stage.lockFor(1000)
  await stage.send([...before, '7'])
  return stage
}

async function withSuspect (t: Test): Promise<Stage> {
  const stage = await withMessage(t)
  for (let i = 0; i < 2; i++) await once(startWorker(stage), 'exit')
  return stage
}

async function restartUntilDeadLetter (t: Test, stage: Stage, ...rest: string[]): Promise<object[]> {
  let worker = startWorker(stage, ...rest)
  t.teardown(() => worker.kill('SIGKILL'))
  for (let crashes = 0; crashes < 12 && (await stage.deadLetters()).length === 0; crashes++) {
    if (worker.signalCode !== null) worker = startWorker(stage, ...rest)
    await until(async () => worker.signalCode !== null || (await stage.deadLetters()).length > 0)
  }
  return await stage.deadLetters()
}

t.test('a message that takes longer than a lock to kill its consumer becomes a dead letter', async t => {
  t.match(await restartUntilDeadLetter(t, await withSuspect(t), '1500'), [{ offset: 0, error: /crashed/ }])
})

t.test('a message that kills its consumer becomes a dead letter although an earlier one always hangs', async t => {
  t.match(await restartUntilDeadLetter(t, await withMessage(t, ['hangs'])), [{ offset: 1, error: /crashed/ }])
})

t.test('a hung retry leaves an allowance for others while first attempts keep arriving', async t => {
  const stage = await withMessage(t)
  stage.start({ concurrency: 3 }, async ({ value, attempt }, _context, closing) => {
    if (String(value) !== 'healthy' && attempt === 1) throw new Error('not yet')
    if (String(value) === '7') await once(closing, 'abort')
  })
  await stage.saw('7/2')
  await stage.send(['later'])
  await t.resolves(until(async () => {
    await stage.send(['healthy'])
    return stage.seen.includes('later/2')
  }))
})

for (const hung of ['7', 'other']) {
  t.test(`a consumer with the suspect 7 continues although the handler of ${hung} hangs`, async t => {
    const stage = await withSuspect(t)
    await stage.send(['other'])
    const consumer = stage.start({ orderBy: 'none', concurrency: 4 }, async ({ value, attempt }, _context, closing) => {
      if (String(value) === hung) await once(closing, 'abort')
      else if (String(value) === 'later' && attempt === 1) throw new Error('not yet')
    })
    await until(() => ['7', 'other'].every(value => stage.seen.some(call => call.startsWith(value))))
    await stage.send(['later'])
    await stage.saw('later/2')
    await consumer.close()
    t.same(await stage.deadLetters(), [])
  })
}
