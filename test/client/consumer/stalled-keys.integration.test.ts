/** A key that holds up its partition is named in a warning. */
import t from 'tap'
import type { TrackedMessage } from '../../../src/client/consumer/offset-progress.ts'
import { StalledKeys } from '../../../src/client/consumer/stalled-keys.ts'
import { until } from '../../support/until.ts'
import { group, numbers, openNumbers, put } from '../consumer-kit.ts'
import { resetWarnings } from '../../support/warnings.ts'

resetWarnings(t)

t.test('a failing key is named, and the others continue when it recovers', async t => {
  const { client, raw } = await openNumbers(t)
  await put(raw, ['anna:0', ...numbers(50).map(key => `${key}:0`)])
  const { calls } = t.capture(process, 'emitWarning')
  let done = 0
  const running = client.consumer({ ...group, maxMessages: 10, retries: 100 }).forEach(({ key }) => {
    if (String(key) === 'anna' && calls.length === 0) throw new Error('not yet')
    done++
  }, { concurrency: 4, orderBy: 'key' })
  await until(() => done === 51)
  t.match(
    calls[0]!.args[0],
    /^the key "anna" holds up all other keys in partition 0 of numbers: .* failing at offset 0/
  )
  await client.close()
  await running
})

t.test('a slow key is named once, and a backlog is no reason to warn', async t => {
  const { calls } = t.capture(process, 'emitWarning')
  const stalls = new StalledKeys()
  const head = { partition: { name: 'numbers/0' }, message: { key: Buffer.from('anna') } } as TrackedMessage
  for (let i = 0; i < 50; i++) stalls.check([{ ...head }], true)
  for (let i = 0; i < 50; i++) stalls.check([head], false)
  t.equal(calls.length, 0)
  for (let i = 0; i < 50; i++) stalls.check([head], true)
  t.equal(calls.length, 1)
})
