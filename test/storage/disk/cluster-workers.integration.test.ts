/** The primary of node:cluster shares listening sockets between its workers, unless they ask for their own. */
import cluster from 'node:cluster'
import { once } from 'node:events'
import { join } from 'node:path'
import t from 'tap'
import { freePort } from '../../support/ports.ts'

t.test('a second worker gets neither the data folder nor the port of the first', async t => {
  cluster.setupPrimary({ exec: join(import.meta.dirname, 'cluster-worker.ts'), execArgv: [] })
  const env = { FOLDER: t.testdir(), PORT: await freePort() }
  const start = async (): Promise<unknown> => {
    const worker = cluster.fork(env)
    t.teardown(() => worker.process.kill('SIGKILL'))
    return (await once(worker, 'message'))[0]
  }
  t.same(await start(), { folder: 'locked', port: env.PORT })
  t.same(await start(), { folder: 'FolderLockedError', port: 'EADDRINUSE' })
})
