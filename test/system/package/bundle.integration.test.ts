/** Programs that are bundled, as for a serverless function, and run in a folder without node_modules. */
import { execFile } from 'node:child_process'
import { symlinkSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { build, type Format } from 'esbuild'
import t from 'tap'
import { openBroker, temporaryFolder } from '../../broker/kit.ts'

const root = resolve(import.meta.dirname, '../../..')
const broker = await openBroker(t)

/** Returns the files that went into the bundle. */
async function bundle (contents: string, format: Format, outfile: string): Promise<string[]> {
  const { metafile, warnings } = await build({
    stdin: { contents, resolveDir: root },
    absWorkingDir: root,
    bundle: true,
    platform: 'node',
    format,
    outfile,
    metafile: true,
    logLevel: 'silent'
  })
  // A bundler says nothing about code in node_modules, where the package is for its users.
  t.same(warnings.filter(({ id }) => id !== 'empty-import-meta'), [])
  return Object.keys(metafile.inputs)
}

async function run (file: string, ...args: string[]): Promise<string> {
  const { stdout, stderr } = await promisify(execFile)(process.execPath, [file, ...args], { env: {}, timeout: 120_000 })
  return stdout + stderr
}

const sendAndRead = (entry: string): string => `
import { RingMQ } from './${entry}'
async function main (topic, compression) {
  const client = new RingMQ({ brokers: '${broker.address}' })
  try {
    await client.producer({ compression, compressionThreshold: 0 }).send({ topic, value: 'hello' })
    for await (const { value } of client.reader({ topic })) return String(value)
  } catch (error) {
    return error.code + ' ' + error.message
  } finally {
    await client.close()
  }
}
main(...process.argv.slice(2)).then(console.log)
`

const useJobs = `
import { BrokerStorage, JobQueue, MemoryStorage } from './src/jobs/index.ts'
async function main () {
  for (const storage of [new MemoryStorage(), new BrokerStorage({ brokers: '${broker.address}' })]) {
    const queue = await new JobQueue({ storage }).start()
    await queue.put('mails', 'hello')
    const job = await queue.reserve('mails')
    console.log(String(Buffer.from(job.body)))
    await queue.delete(job)
    await queue.stop()
  }
}
main()
`

const readDamage = `
import { RingMQ } from './src/client/index.ts'
import { runSteps } from './test/system/platforms/workload/steps.mjs'
runSteps(RingMQ, undefined, { brokers: '${broker.address}' }, { steps: ['none', 'damage'] }).then(console.log)
`

t.test('a bundle tells intact batches from damaged ones without the native package', async t => {
  const file = join(await temporaryFolder(t), 'damage.mjs')
  await bundle(readDamage, 'esm', file)
  t.equal(await run(file), 'passed: none\npassed: damage\n')
})

for (const [format, ending] of [['cjs', 'cjs'], ['esm', 'mjs']] as const) {
  t.test(`ringmq/client bundles as ${format}, and needs a package only for a native codec`, async t => {
    const folder = await temporaryFolder(t)
    const file = join(folder, `client.${ending}`)
    const inputs = await bundle(sendAndRead('src/client/index.ts'), format, file)
    const foreign = inputs.filter(path =>
      !/^(<stdin>$|src\/(base|client|config|jobs|protocol|security\/sasl)\/)/.test(path)
    )
    t.same(
      [...new Set(foreign.map(path => path.split('/dist/')[0]))],
      ['node_modules/croner', 'node_modules/@opentelemetry/api'],
      'no broker and no other package'
    )
    t.equal(await run(file, `zstd-${format}`, 'zstd'), 'hello\n')
    t.match(await run(file, `lz4-${format}`, 'lz4'), /^INVALID_CONFIG .*lz4-napi cannot be loaded: Cannot find module/)
    symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'))
    t.equal(await run(file, `lz4-${format}`, 'lz4'), 'hello\n')
  })

  t.test(`the client of ringmq, and ringmq/jobs, bundle as ${format}`, async t => {
    const file = join(await temporaryFolder(t), `program.${ending}`)
    await bundle(sendAndRead('src/index.ts'), format, file)
    t.equal(await run(file, `main-${format}`, 'none'), 'hello\n')
    await bundle(useJobs, format, file)
    t.equal(await run(file), 'hello\nhello\n')
  })
}
