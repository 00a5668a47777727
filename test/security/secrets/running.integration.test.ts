// own process: it replaces the environment
/** Passwords that are really used, and that servers refuse, appear in no log, response, error or backup. */
import { once } from 'node:events'
import { readdirSync, readFileSync } from 'node:fs'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import t from 'tap'
import { openStore } from '../../../src/storage/objects/open-store.ts'
import { RingMQ, startBroker } from '../../../src/index.ts'
import { JobQueue, MySQLStorage, RedisStorage } from '../../../src/jobs/index.ts'
import { runHere } from '../../cli/in-process.ts'
import { send } from '../../console/http-kit.ts'
import { freePort } from '../../support/ports.ts'
import { until } from '../../support/until.ts'
import { securityFolder } from '../kit.ts'
import { addressesWith, passwords, Search } from './planted.ts'

const closed = `127.0.0.1:${await freePort()}`
const secret = passwords[0]!

t.test("a broker's logs, API, settings and backups", async t => {
  const [search, folder, dir] = [new Search(), await securityFolder(t), t.testdir({ password: secret })]
  const asked = new Set<string>()
  const refusing = createServer(await folder.serverCertificate(), ({ url }, response) => {
    asked.add(/\w+/.exec(url!)![0])
    response.writeHead(url!.startsWith('/issuer') ? 503 : 401).end()
  })
  await once(refusing.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => refusing.close().closeAllConnections())
  const host = `127.0.0.1:${(refusing.address() as AddressInfo).port}`
  const [passwordFile, caFile] = [join(dir, 'password'), folder.paths.ca]
  const broker = await startBroker({
    ...folder.brokerOptions(),
    port: 0,
    dataDir: join(dir, 'data'),
    logDir: join(dir, 'logs'),
    loggingLevel: 'trace',
    httpConsole: 'auto',
    httpPublicUrl: 'https://console.test',
    monitorIntervalMs: 1000,
    alertsWebhooks: [{ name: 'a', url: `https://user:${secret}@${host}/hook/${secret}`, secret, ca_file: caFile }],
    oauthIssuer: `https://user:${secret}@${host}/issuer?key=${secret}`,
    oauthAudience: 'ringmq',
    oauthJwksUrl: `https://${host}/keys?sig=${secret}#${secret}`,
    oauthCaFile: caFile,
    oauthClientId: 'console',
    oauthClientSecretFile: passwordFile,
    schemaRegistryUrl: `https://${host}/registry`,
    schemaRegistryUser: 'user',
    schemaRegistryPasswordFile: passwordFile,
    schemaRegistryCaFile: caFile
  })
  t.teardown(async () => await broker.close())
  const http = async (path: string, body?: object | string): Promise<number> => {
    const sending = { ca: folder.ca, auth: `admin:${folder.adminPassword}`, body, method: body ? 'POST' : 'GET' }
    const { status, headers, text } = await send(broker.address, path.replace(/^(?!\/)/, '/api/v1/'), sending)
    search.add(path, [headers, text])
    return status
  }
  const cli = async (...args: string[]): Promise<number> => {
    const output = await runHere(t, [...args, '--profile', folder.paths.profile, '--broker', broker.address])
    search.add(args.join(' '), output)
    return output.code
  }
  t.equal(await cli('user', 'add', 'anna', '--password-file', passwordFile), 0)
  t.equal(await cli('topic', 'create', 'orders'), 0)
  t.not(await cli('topic', 'alter', 'orders', '--set', `ssl.key.password=${secret}`), 0)
  t.equal(await cli('backup', 'create', '--store', join(dir, 'store')), 0)
  for (const command of ['security status', 'alerts test', 'cluster status']) await cli(...command.split(' '))
  await using wrong = new RingMQ({ brokers: broker.address, ...folder.login('anna', `${secret}!`) })
  await search.after('a wrong password', async () => await wrong.admin().listTopics())
  // This route responds with the results of DescribeConfigs and with all settings.
  t.equal(await http('brokers/1'), 200)
  t.equal(await http('login', `{ "user": "anna", "password": ${secret} }`) >= 400, true)
  await http('topics/orders/messages/batch', { messages: [{ value: { subject: 'orders-value', json: {} } }] })
  for (const path of ['/ui/sign-in', '/cluster/status', '/metrics', 'alerts', 'audit', 'cluster']) await http(path)
  await until(() => asked.size === 4)
  t.same([...asked].sort(), ['hook', 'issuer', 'keys', 'registry'])
  await broker.close()
  for (const top of ['logs', 'store']) {
    for (const file of readdirSync(join(dir, top), { recursive: true, withFileTypes: true })) {
      if (file.isFile()) {
        search.add(file.name, readFileSync(join(file.parentPath, file.name), 'latin1').replace(/[^ -~]+/g, ' '))
      }
    }
  }
  search.end(t, 20)
})

t.test('a start that fails on its store or on etcd', async t => {
  const [search, dir] = [new Search(), t.testdir()]
  t.intercept(process, 'env', { value: { AWS_ENDPOINT_URL: `http://${closed}` } })
  const options = { port: 0, dataDir: join(dir, 'data'), loggingFile: join(dir, 'log') }
  for (const restoreFrom of [...addressesWith(secret, 'bucket', ['s3://']), `key:${secret}@bucket`]) {
    await search.after(restoreFrom, async () => await startBroker({ ...options, restoreFrom, restoreBackup: 'a' }))
  }
  for (const discoveryEndpoints of addressesWith(secret, closed, ['https://'])) {
    await search.after('etcd', async () => await startBroker({ ...options, discoveryType: 'etcd', discoveryEndpoints }))
  }
  search.add('the log', readFileSync(options.loggingFile, 'utf8'))
  for (const AWS_ENDPOINT_URL of [...addressesWith(secret, closed, ['http://']), `http://${closed}`]) {
    const env = { AWS_ENDPOINT_URL, AWS_ACCESS_KEY_ID: 'key', AWS_SECRET_ACCESS_KEY: secret, AWS_SESSION_TOKEN: secret }
    const retries = { attemptsMax: 1, backOff: { firstMs: 1, msMax: 1 }, idleMs: 10_000 }
    await search.after(AWS_ENDPOINT_URL, async () => await openStore('s3://bucket', { env, retries }))
  }
  search.end(t, 12)
})

t.test('the URLs of the job storages', async t => {
  const search = new Search()
  const printed = t.capture(console, 'error')
  for (const [scheme, Storage] of [['redis://', RedisStorage], ['mysql://', MySQLStorage]] as const) {
    const urls = passwords.flatMap(password => [
      `${scheme}user:${password}@${closed}/0`,
      `${scheme}${closed}/0?password=${password.replace('&', '%26')}`,
      `${scheme}${closed}/0#${password}`,
      `${scheme}${closed}${/[/?#]/.exec(password) ?? '/'}Xq7@${closed}/0`,
      `user:${password}@${closed}/0`
    ])
    const put = async (url: string): Promise<unknown> => {
      await using queue = new JobQueue({ storage: new Storage({ url, timeout: 200 }) })
      await queue.start()
      return await queue.put('a', 'job')
    }
    const errors = await Promise.all(urls.map(async url => await put(url).catch(error => error)))
    for (const [index, error] of errors.entries()) search.add(urls[index]!, error)
    t.same(
      new Set(errors.map(error => (error as { code?: string }).code)),
      new Set(['INVALID_ARGUMENT', 'UNAVAILABLE'])
    )
  }
  search.add('warnings of drivers', printed.args())
  search.end(t, 150)
})
