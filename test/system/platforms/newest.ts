/**
 * Runs the packed package on what users install today: three secured brokers on the newest release of each line of
 * Node.js that `engines` admits, with and without its private interfaces, and the job library on the newest drivers.
 * The registry of npm names the versions.
 *
 *   npm run trial newest                   runs all of it
 *   npm run trial newest -- 26 drivers     runs these lines, or the drivers
 *   npm run trial newest -- --oldest       also runs the oldest admitted release of each line
 */
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import t, { type Test } from 'tap'
import manifest from '../../../package.json' with { type: 'json' }
import { MySQLServer } from '../../jobs/mysql-server.ts'
import { RedisServer } from '../../jobs/redis-server.ts'
import { environment, run } from '../package/kit.ts'
import { Project } from './project.ts'
import { testSecuredRound } from './secured-round.ts'
import { installNode } from './tools.ts'

const { values, positionals } = parseArgs({ allowPositionals: true, options: { oldest: { type: 'boolean' } } })
const roundMsMax = 10 * 60_000

/** Returns the releases of a package that match a range or a tag, oldest first. */
async function releasesOf (name: string, range: string): Promise<string[]> {
  const args = ['view', `${name}@${range}`, 'version', '--json', '--prefer-online']
  const found = JSON.parse((await run('npm', args, { env: environment, timeout: 120_000 })).stdout) as string | string[]
  return [found].flat().sort(new Intl.Collator('en', { numeric: true }).compare)
}

const admitted = await releasesOf(`node-linux-${process.arch}`, manifest.engines.node)
const lines = Map.groupBy(admitted, version => version.split('.')[0]!)
const parts = [...lines.keys(), 'drivers']
const chosen = positionals.length === 0 ? parts : positionals
const unknown = chosen.find(part => !parts.includes(part))
if (unknown !== undefined) throw new Error(`Unknown part "${unknown}". Choose from: ${parts.join(', ')}`)

const results: string[] = []
async function round (name: string, body: (t: Test) => Promise<void>): Promise<void> {
  const result = await t.test(name, { timeout: roundMsMax }, body)
  results.push(`${result?.ok === true ? 'passed' : 'FAILED'}  ${name}`)
}

async function testDrivers (t: Test, drivers: readonly string[]): Promise<void> {
  const project = await Project.install(...drivers)
  cpSync(join(import.meta.dirname, 'node-22'), project.folder, { recursive: true })
  const [broker, redis, mysql] = await Promise.all([
    project.startBroker(t),
    RedisServer.start(t),
    MySQLServer.start(t, [], 'MySQL 8')
  ])
  const output = await project.output(
    ['node', '--test-reporter=tap', '--test-name-pattern=the job library', 'jobs.cjs'],
    { RINGMQ_BROKER: broker.address, REDIS_URL: redis.url, MYSQL_URL: mysql.url }
  )
  for (const storage of ['RedisStorage', 'MySQLStorage']) t.match(output, new RegExp(`^ +ok \\d+ - ${storage}$`, 'm'))
}

t.setTimeout(4 * parts.length * roundMsMax)
for (const [line, releases] of lines) {
  if (!chosen.includes(line)) continue
  for (const version of new Set([...values.oldest === true ? [releases[0]!] : [], releases.at(-1)!])) {
    const node = await installNode(version)
    for (const isPublic of [false, true]) {
      await round(
        `Node.js ${version}, private interfaces ${isPublic ? 'off' : 'on'}`,
        async t => await testSecuredRound(t, { node, brokerCount: 3, isPublic })
      )
    }
  }
}
if (chosen.includes('drivers')) {
  const drivers = await Promise.all(
    ['ioredis', 'mysql2'].map(async name => `${name}@${await releasesOf(name, 'latest')}`)
  )
  await round(`the job library on ${drivers.join(' and ')}`, async t => await testDrivers(t, drivers))
}
for (const line of results) t.comment(line)
