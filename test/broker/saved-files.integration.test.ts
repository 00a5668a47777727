/** The copies that a broker saves for its next start. */
import dns from 'node:dns'
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { silentLogger } from '../../src/base/logging/logger.ts'
import { savedFileLimits, SavedFiles } from '../../src/storage/disk/saved-files.ts'
import { startBroker } from '../../src/index.ts'
import { securityFolder } from '../security/kit.ts'
import { override } from '../support/override.ts'
import { freePort } from '../support/ports.ts'
import { until } from '../support/until.ts'
import { temporaryFolder } from './kit.ts'

async function setUp (t: Test) {
  const dataDir = await temporaryFolder(t)
  mkdirSync(join(dataDir, 'meta'))
  const warnings: string[] = []
  const start = async () => {
    const files = new SavedFiles(dataDir, { ...silentLogger, warn: (_, text) => warnings.push(text) })
    return { files, ...await files.load<number>('copy') }
  }
  return { path: join(dataDir, 'meta', 'copy'), warnings, start }
}

t.test('nothing is written to a folder that the broker has not locked', async t => {
  const { path, start } = await setUp(t)
  const { files, save } = await start()
  save([['a', 1]])
  await files.close()
  t.notOk(existsSync(path))
})

t.test('a damaged copy is replaced, and a failed write is repeated', async t => {
  override(t, savedFileLimits, { retryMs: 5 })
  const { path, warnings, start } = await setUp(t)
  writeFileSync(path, 'damaged')
  const { files, entries, save } = await start()
  t.equal(entries.size, 0)
  rmSync(path)
  mkdirSync(path)
  files.open()
  save([['a', 1]])
  await until(() => warnings.length > 1)
  t.match(warnings.slice(0, 2), [/cannot be read/, /cannot be saved/])
  rmSync(path, { recursive: true })
  await until(() => existsSync(path))
  await files.close()
  t.same([...(await start()).entries], [['a', 1]])
})

t.test('a copy that is too large leaves the previous one', async t => {
  override(t, savedFileLimits, { bytesMax: 20 })
  const { warnings, start } = await setUp(t)
  for (const key of ['a', 'a'.repeat(savedFileLimits.bytesMax)]) {
    const { files, save } = await start()
    files.open()
    save([[key, 1]])
    await files.close()
  }
  t.match(warnings, [/too large/])
  t.same([...(await start()).entries], [['a', 1]])
})

t.test('a broker starts again although its revocation list has been damaged', async t => {
  const { paths: { brokerDir }, authority } = await securityFolder(t)
  const options = { dataDir: await temporaryFolder(t), port: 0, threads: 1, loggingLevel: 'fatal' } as const
  const run = async (list: string): Promise<void> => {
    writeFileSync(join(brokerDir, 'crl.pem'), list)
    await (await startBroker({ ...options, securityMode: 'on', securityDir: brokerDir }, { runsHere: true })).close()
  }
  await t.rejects(run(''), /crl.pem must be PEM/)
  await run(await authority.revocationList([]))
  await t.resolves(run(''))
})

t.test('brokers that know each other by name, and listen on names, form their cluster again while DNS fails', async t => {
  const [folder, ports] = [await temporaryFolder(t), [await freePort(), await freePort()]]
  const endpoints = ports.map((port, index) => `b${index}.mq.test:${port}`)
  const { lookup } = dns
  let failure: { code: string } | null = null
  const nameServer = (host: string, options: object, done: (...results: unknown[]) => void): void => {
    if (host.endsWith('.mq.test')) setImmediate(done, failure, [{ address: '127.0.0.1', family: 4 }])
    else lookup(host, options, done)
  }
  Object.assign(dns, { lookup: nameServer })
  t.teardown(() => Object.assign(dns, { lookup }))
  const run = async (runsHere: boolean): Promise<void> => {
    const brokers = await Promise.all(
      ports.map(async (port, index) =>
        await startBroker(
          {
            nodeId: `b${index}`,
            dataDir: join(folder, `b${index}`),
            port: 0,
            threads: 1,
            loggingLevel: 'fatal',
            securityMode: 'off',
            bindAddr: `clients${index}.mq.test`,
            advertisedAddr: '127.0.0.1',
            raftAddr: index === 0 ? `127.0.0.1:${port}` : endpoints[index]!,
            advertisedRaftAddr: endpoints[index]!,
            discoveryEndpoints: endpoints
          },
          { runsHere }
        )
      )
    )
    try {
      for (const { port } of brokers) await until(async () => (await fetch(`http://127.0.0.1:${port}/ready`)).ok)
    } finally {
      await Promise.all(brokers.map(async broker => await broker.close()))
    }
  }
  // While DNS works, each listening thread looks its host up, but only this thread has the name server above.
  await run(true)
  failure = { code: 'EAI_AGAIN' }
  await t.resolves(run(false))
})
