/** MySQL 8 with a user that was created in the default way. `FAULT_ROUNDS` repeats the restarts. */
import dns from 'node:dns'
import t from 'tap'
import { JobQueue, MySQLStorage, type MySQLStorageOptions } from '../../../src/jobs/index.ts'
import { Detour, MySQLServer, withoutMySQL8 } from '../../jobs/mysql-server.ts'
import { everyCall, Load } from './load.ts'

const rounds = Number(process.env.FAULT_ROUNDS ?? 1)

t.test('MySQL 8', { skip: withoutMySQL8 ?? false }, async t => {
  const server = await MySQLServer.start(t, [], 'MySQL 8')
  await server.database.run("CREATE USER shop IDENTIFIED BY 'password'")
  await server.database.run('GRANT ALL ON test.* TO shop')
  const url = `mysql://shop:password@127.0.0.1:${server.port}/test`

  t.test("a URL can forbid fetching the server's key, and can name that key", async t => {
    const strict = `${url}?allowPublicKeyRetrieval=false`
    await t.rejects(new MySQLStorage({ url: strict }).open(), {
      code: 'STORAGE_FAILED',
      message: /option ssl, add serverPublicKey to the URL, or add allowPublicKeyRetrieval=true/
    })
    const [key] = await server.database.rows("SHOW STATUS LIKE 'Caching_sha2_password_rsa_public_key'")
    const pinned = `${strict}&serverPublicKey=${encodeURIComponent(String(key!['Value']))}`
    for (const options of [{ url: pinned }, { url: strict, ssl: { rejectUnauthorized: false } }, { url }]) {
      await using queue = await new JobQueue({ storage: new MySQLStorage(options) }).start()
      t.equal(await queue.empty('a'), 0)
      await server.database.run('FLUSH PRIVILEGES')
    }
  })

  t.test("another machine's key is fetched only on request, and a remembered login does not hide that", async t => {
    const { lookup } = dns
    t.capture(dns, 'lookup', (_host: string, ...rest: unknown[]) => Reflect.apply(lookup, dns, ['127.0.0.1', ...rest]))
    const remote = url.replace('127.0.0.1', 'database.test')
    const open = async (options: MySQLStorageOptions): Promise<void> => {
      await (await new JobQueue({ storage: new MySQLStorage(options) }).start()).close()
    }
    const refusal = { code: 'STORAGE_FAILED', message: /option ssl, add serverPublicKey to the URL/ }
    await t.rejects(open({ url: remote }), refusal)
    await t.resolves(open({ url: `${remote}?allowPublicKeyRetrieval=true` }))
    await t.rejects(open({ url: remote }), refusal, 'although the server now needs no key')
    await t.resolves(open({ url: remote, ssl: { rejectUnauthorized: false } }))
    await t.resolves(open({ url: remote.replace('shop:password', 'root') }), 'a user without a password needs no key')
  })

  t.test('every kind of call returns its result although the response to its commit is lost', async t => {
    const detour = await Detour.open(t, server)
    await using queue = await new JobQueue({
      storage: new MySQLStorage({ url: detour.url.replace('root', 'shop:password'), timeout: '2m' })
    }).start()
    let commits = 0
    // A statement that has changed nothing is repeated, so some responses must arrive.
    const lose = async (): Promise<void> => {
      for (;; commits++) {
        await (commits % 4 === 3 ? detour.hold('; COMMIT').then(go => go()) : detour.loseResponseTo('; COMMIT'))
      }
    }
    lose()
    for (const tube of ['a', 'b']) await everyCall(queue, tube)
    t.ok(commits >= 50, `${commits} commits`)
  })

  t.test('MySQL 8 through restarts and kills', async t => {
    const load = await Load.start(t, () => new MySQLStorage({ url, timeout: '2m' }))
    for (let round = 0; round < rounds; round++) {
      for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
        await server.kill(signal)
        await server.run()
        await load.advance()
      }
    }
    await load.check(t)
  })
})
