/** Tests the S3 store with the requests and responses of services that cannot run here, and through a proxy. */
import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type IncomingMessage, type OutgoingHttpHeaders, setGlobalProxyFromEnv } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import t, { type Test } from 'tap'
import { ObjectArchived, ObjectLocked, StoreFull } from '../../src/storage/objects/backup-error.ts'
import { openStore } from '../../src/storage/objects/open-store.ts'
import type { Store } from '../../src/storage/objects/store.ts'
import { namesIn } from './store-contract.ts'

type Response = [status: number, body: string, headers?: OutgoingHttpHeaders]

const refusal = (status: number, code: string, text = 'no'): Response => [
  status,
  `<Error><Code>${code}</Code><Message>${text}</Message></Error>`,
  { 'x-amz-bucket-region': 'eu-west-1' }
]
const listing = (content: string): Response => [200, `<ListBucketResult>${content}</ListBucketResult>`]
const content = Buffer.from('content')

let respond: (request: IncomingMessage) => Response | undefined
const writes: IncomingMessage[] = []
const server = createServer((request, response) => {
  if (request.method === 'PUT') writes.push(request)
  const [status, body, headers] = respond(request) ?? [200, '']
  buffer(request).then(() => response.writeHead(status, headers).end(body), () => {})
})
server.on('connect', (_, socket) => socket.on('error', () => {}).end('HTTP/1.1 407 Sign in\r\n\r\n'))
await once(server.listen(0, '127.0.0.1'), 'listening')
const { port } = server.address() as AddressInfo
const address = `127.0.0.1:${port}`
t.teardown(async () => await server[Symbol.asyncDispose]())
t.beforeEach(() => {
  respond = () => undefined
  writes.length = 0
})

async function open (t: Test, url = 's3://backups', endpoint = `http://${address}`): Promise<Store> {
  const env = { AWS_ENDPOINT_URL: endpoint, AWS_ACCESS_KEY_ID: 'key', AWS_SECRET_ACCESS_KEY: 'secret' }
  const retries = { attemptsMax: 3, backOff: { firstMs: 1, msMax: 1 }, idleMs: 30_000 }
  const store = await openStore(url, { env, retries })
  t.teardown(() => store.close())
  return store
}

t.test('each error is named, and only those that may pass are retried', async t => {
  const store = await open(t)
  const cases: Array<[Response, problem: string, message: RegExp, kind?: typeof StoreFull]> = [
    [refusal(403, 'InvalidObjectState'), 'rejected', /is archived/, ObjectArchived],
    [refusal(403, 'RetentionPolicyNotMet'), 'denied', /is locked/, ObjectLocked],
    [refusal(409, 'ObjectLockedByBucketPolicy'), 'denied', /is locked/, ObjectLocked],
    [refusal(400, 'InvalidRequest', 'Object is WORM protected'), 'denied', /is locked/, ObjectLocked],
    [refusal(403, 'QuotaExceeded'), 'failed', /is full/, StoreFull],
    [refusal(507, 'XMinioStorageFull'), 'failed', /is full/, StoreFull],
    [refusal(400, 'ExpiredToken'), 'denied', /renew the session token/],
    [refusal(403, 'AccessDenied', 'no access to long-retention'), 'denied', /check the access key/],
    [refusal(403, 'SecondLevelDomainForbidden'), 'usage', /addressing=virtual/],
    [refusal(301, 'PermanentRedirect'), 'usage', /AWS_REGION to eu-west-1/],
    [refusal(400, 'IllegalLocationConstraintException'), 'usage', /AWS_REGION/],
    [refusal(501, 'NotImplemented'), 'failed', /NotImplemented/],
    [refusal(409, 'ConditionalRequestConflict'), 'unreachable', /409/],
    [[404, ''], 'failed', /404/],
    [[407, 'sign in'], 'denied', /the proxy responded/],
    [[200, '<html>sign in</html>', { 'content-type': 'text/html' }], 'unreachable', /web page/]
  ]
  for (const [response, problem, message, kind] of cases) {
    respond = () => response
    for (const error of [await store.get('a').catch(error => error), await store.put('a', []).catch(error => error)]) {
      t.match(error, { problem, message }, response[1])
      t.equal(error.message.includes('in 3 attempts'), problem === 'unreachable')
      if (kind !== undefined) t.ok(error instanceof kind)
    }
  }
})

t.test('writes are conditional until the server shows that it lacks conditions', async t => {
  for (const status of [400, 501]) {
    const store = await open(t)
    respond = ({ headers }) => 'if-none-match' in headers ? refusal(status, 'NotImplemented') : undefined
    for (const name of ['a', 'b']) await store.put(name, [content])
    t.same(writes.splice(0).map(({ headers }) => headers['if-none-match']), ['*', undefined, undefined])
  }
})

t.test('a listing shows which objects are archived, and cannot go on for ever', async t => {
  const store = await open(t)
  const rows = ['STANDARD', 'GLACIER_IR', 'GLACIER', 'DEEP_ARCHIVE'].map(kind =>
    `<Contents><Key>a/${kind}</Key><Size>1</Size><LastModified>2027-01-04T00:00:00Z</LastModified>` +
    `<StorageClass>${kind}</StorageClass></Contents>`
  )
  respond = () => listing(`<IsTruncated>false</IsTruncated>${rows.join('')}`)
  t.same(await Array.fromAsync(store.list('a/'), ({ isArchived }) => isArchived), [false, false, true, true])
  respond = () => listing('<IsTruncated>true</IsTruncated><NextContinuationToken>same</NextContinuationToken>')
  await t.rejects(namesIn(store, 'a/'), /listing is incomplete/)
})

t.test('a directory bucket gets SHA-256 in place of MD5', async t => {
  const session = '<CreateSessionResult><Credentials><AccessKeyId>a</AccessKeyId><SecretAccessKey>b</SecretAccessKey>' +
    '<SessionToken>c</SessionToken><Expiration>2999-01-01T00:00:00Z</Expiration></Credentials></CreateSessionResult>'
  respond = ({ url }) => url!.includes('?session') ? [200, session] : undefined
  for (const url of ['s3://backups', 's3://backups--use1-az4--x-s3']) await (await open(t, url)).put('a', [content])
  t.same(writes.map(({ headers }) => [headers['content-md5'], headers['x-amz-checksum-sha256']]), [
    [hash('md5', content, 'base64'), undefined],
    [undefined, hash('sha256', content, 'base64')]
  ])
})

// The server is its own proxy. A request to a proxy has a whole URL in place of a path.
t.test('requests follow the proxy of Node.js, in either style of addressing', async t => {
  const proxies = { HTTP_PROXY: `http://${address}`, HTTPS_PROXY: `http://user:hunter2@${address}` }
  const targetOf = async (store: Store, bytes = 1): Promise<string> => {
    await store.put('a', [Buffer.alloc(bytes)])
    return writes.pop()!.url!.split('?')[0]!
  }
  t.teardown(setGlobalProxyFromEnv(proxies))
  // A failure must end the test, because only the proxy keeps the host names below from being looked up.
  for (const bytes of [1, 3 << 20]) assert.equal(await targetOf(await open(t), bytes), `http://${address}/backups/a`)
  const named = `http://localhost:${port}`
  t.equal(await targetOf(await open(t, 's3://backups', named)), `${named}/backups/a`)
  t.equal(await targetOf(await open(t, 's3://backups?addressing=virtual', named)), `http://backups.localhost:${port}/a`)

  const error = await open(t, 's3://backups', `https://${address}`).catch(error => error)
  t.match(error, { problem: 'denied', message: /the proxy responded with 407/ })
  t.notMatch(error.message, 'hunter2')
  t.teardown(setGlobalProxyFromEnv({ ...proxies, NO_PROXY: '127.0.0.1' }))
  t.equal(await targetOf(await open(t)), '/backups/a')
})

t.test('a signal ends each kind of request, and its connection', async t => {
  const store = await open(t)
  const requests: Array<(signal: AbortSignal) => Promise<unknown>> = [
    signal => store.put('a', [content], signal),
    signal => store.get('a', signal),
    signal => Array.fromAsync(store.list('a/', signal)),
    signal => store.remove('a', signal)
  ]
  for (const request of requests) {
    const deadline = new AbortController()
    const closings: Array<Promise<unknown>> = []
    respond = ({ socket }) => {
      closings.push(new Promise(resolve => socket.once('close', resolve)))
      deadline.abort()
      return undefined
    }
    t.match(await request(deadline.signal).catch(error => error), { problem: 'unreachable' })
    t.equal((await Promise.all(closings)).length, 1, 'it is not repeated')
  }
})
