import { cpSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { MySQLServer, withoutMySQL } from '../../../jobs/mysql-server.ts'
import { RedisServer, withoutRedis } from '../../../jobs/redis-server.ts'
import { root } from '../../package/kit.ts'
import { testCluster } from '../node-version.ts'
import { Project, type Variables } from '../project.ts'
import type { Target } from '../target.ts'
import { installNode, oldestNode } from '../tools.ts'

export const target: Target = {
  about: 'the oldest Node.js that the package allows',
  isLight: true,
  async run (t) {
    const [project, node] = await Promise.all([Project.install(), installNode(oldestNode)])
    const { address } = await testCluster(t, project, node)

    cpSync(join(import.meta.dirname, '../node-22'), project.folder, { recursive: true })
    const runTests = async (file: string, env?: Variables): Promise<string> =>
      await project.output([node, '--test-reporter=tap', file], { RINGMQ_BROKER: address, ...env })
    const warning = /Warning: (?!SQLite is an experimental)/
    t.notMatch(await runTests('client.mjs'), warning, 'the other calls of the SDK work')

    await t.test(
      'the job library works with all storages',
      { skip: withoutRedis ?? withoutMySQL, timeout: 0 },
      async t => {
        for (const driver of ['node_modules/ioredis', 'node_modules/mysql2']) {
          symlinkSync(join(root, driver), project.path(driver))
        }
        const [redis, mysql] = await Promise.all([RedisServer.start(t), MySQLServer.start(t)])
        t.notMatch(await runTests('jobs.cjs', { REDIS_URL: redis.url, MYSQL_URL: mysql.url }), warning)
      }
    )
  }
}
