/** Everything but the broker runs on Node.js 22.15. The programs in this folder know only the installed package. */
import { cpSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { MySQLServer, withoutMySQL } from '../../jobs/mysql-server.ts'
import { RedisServer, withoutRedis } from '../../jobs/redis-server.ts'
import { node22Modules, root, runOnNode22, startBrokerProcess } from '../kit.ts'

const silent = { code: 0, output: '' }
const cli = 'node_modules/ringmq/dist/cli/main.js'

/** @param app  a project that has installed the package */
export async function testOnNode22 (t: Test, app: string): Promise<void> {
  t.equal((await runOnNode22(app, ['--version'])).output, 'v22.15.0\n')
  const broker = await startBrokerProcess(t)

  async function passes (t: Test, file: string, env: Readonly<Record<string, string>> = {}): Promise<void> {
    cpSync(join(import.meta.dirname, file), join(app, file))
    const { code, output } = await runOnNode22(app, ['--test-reporter=tap', file], { RINGMQ_BROKER: broker, ...env })
    t.equal(code, 0, /^# pass \d+/m.exec(output)?.[0].slice(2) ?? file, { output })
    t.notMatch(output, /Warning: (?!SQLite is an experimental)/)
  }

  await t.test('the sources of the client and the job library use no newer API', async t => {
    t.same(await runOnNode22(root, ['node_modules/typescript-native/bin/tsc', '-p', import.meta.dirname]), silent)
  })

  await t.test('TypeScript 5 accepts the types, also with the module resolution of older projects', async t => {
    writeFileSync(
      join(app, 'older.ts'),
      "export { startBroker } from 'ringmq'\nexport { RingMQ } from 'ringmq/client'\nexport { Task } from 'ringmq/jobs'\n"
    )
    const flags = '--noEmit --strict --skipDefaultLibCheck --module commonjs --target es2022 --lib es2022'.split(' ')
    const types = ['--typeRoots', join(node22Modules, '@types')]
    t.same(await runOnNode22(app, [join(node22Modules, 'typescript/bin/tsc'), ...flags, ...types, 'older.ts']), silent)
  })

  await t.test('the client works', async t => await passes(t, 'client.mjs'))

  await t.test('the job library works with all storages', { skip: withoutRedis ?? withoutMySQL }, async t => {
    for (const driver of ['ioredis', 'mysql2']) {
      symlinkSync(join(root, 'node_modules', driver), join(app, 'node_modules', driver))
    }
    const [redis, mysql] = await Promise.all([RedisServer.start(t), MySQLServer.start(t)])
    await passes(t, 'jobs.cjs', { REDIS_URL: redis.url, MYSQL_URL: mysql.url })
  })

  await t.test('the command line works as a client', async t => {
    await runOnNode22(app, [cli, 'jobs', 'put', 'shell', 'hello', '--broker', broker])
    t.same(await runOnNode22(app, [cli, 'jobs', 'reserve', 'shell', '--broker', broker]), {
      code: 0,
      output: 'hello\n'
    })
  })
}
