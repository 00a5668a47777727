/** The programs in `examples` run as they are, with the package taken from its sources. */
import { execFile } from 'node:child_process'
import { globSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import { openBroker } from '../../broker/kit.ts'
import { RedisServer, withoutRedis } from '../../jobs/redis-server.ts'
import { expected } from './outputs.ts'
import { withSources } from './sources.ts'

const root = join(import.meta.dirname, '../../..')

// The word count is a service, and has its own test.
const files = globSync('examples/*.mjs', { cwd: root, exclude: ['examples/word-count.mjs'] })
t.same(files.map(file => basename(file)).sort(), Object.keys(expected).sort())
const broker = await openBroker(t)
const redis = withoutRedis === undefined ? await RedisServer.start(t) : undefined
const source = (file: string): string => withSources(readFileSync(join(root, 'examples', file), 'utf8'))
// The mailer asserts that the key is held for more than 59 minutes and at most an hour, whatever the header's form.
const withDate = source('jobs-key-rates.mjs').replace("'3600'", 'new Date(Date.now() + 3_600_000).toUTCString()')
t.not(withDate, source('jobs-key-rates.mjs'))
const folder = t.testdir({
  ...Object.fromEntries(files.map(file => [basename(file), source(basename(file))])),
  'retry-after-date.mjs': withDate
})
for (const [name, output] of Object.entries({ ...expected, 'retry-after-date.mjs': expected['jobs-key-rates.mjs'] })) {
  t.test(name, { skip: name === 'jobs-redis.mjs' && (withoutRedis ?? false) }, async t => {
    const { stdout } = await promisify(execFile)(process.execPath, [join(folder, name)], {
      cwd: folder,
      env: { ...process.env, NODE_OPTIONS: '', RINGMQ_BROKER: broker.address, REDIS_URL: redis?.url },
      timeout: 300_000
    })
    t.match(stdout, output)
  })
}
