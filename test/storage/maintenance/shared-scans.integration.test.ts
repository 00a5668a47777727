import { globSync, rmSync } from 'node:fs'
import t from 'tap'
import { SharedScans } from '../../../src/storage/maintenance/shared-scans.ts'
import { openBroker, openClient, temporaryFolder } from '../../broker/kit.ts'
import { append, batchOf, createTopic, readAll, whenLed } from '../../broker/requests.ts'

t.test("a reactor recovers a large segment through the main thread's pool", async t => {
  const options = { dataDir: await temporaryFolder(t), threads: 1 }
  const first = await openBroker(t, options)
  const writer = await openClient(t, first)
  await createTopic(writer, 'large')
  await whenLed(writer, 'large')
  for (let count = 0; count < 10; count++) await append(writer, 'large', 0, batchOf(['x'.repeat(500_000)]))
  await first.close()
  for (const path of globSync(`${options.dataDir}/topics/**/*index`)) rmSync(path)

  const calls = t.capture(SharedScans.prototype, 'run', SharedScans.prototype.run)
  const reader = await openClient(t, await openBroker(t, options))
  await whenLed(reader, 'large')
  t.equal((await readAll(reader, 'large')).length, 10)
  t.match(calls.args(), [[{ kind: 'scan-segment' }]])
})
