// own process: it replaces the AWS_* variables, which Amazon's client reads itself
/** A store's own endpoint, profile and encryption, and keys that change while it is open. */
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer, type IncomingHttpHeaders } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { Archives } from '../../src/backup/archives.ts'
import { valueWithoutSecrets } from '../../src/base/text/secrets.ts'
import { openStore } from '../../src/storage/objects/open-store.ts'
import { renewalBackoff } from '../../src/storage/objects/s3-client.ts'
import { override } from '../support/override.ts'

const content = Buffer.from('content')

/** Serves `content` under every name, except to the keys in `refusals`. */
async function serve () {
  const requests: Array<{ key: string, region: string, headers: IncomingHttpHeaders }> = []
  const refusals = new Map<string, readonly [status: number, code: string]>()
  const server = createServer((request, response) => {
    const { headers, url } = request.resume()
    const [, key = '', region = ''] = /Credential=(.*?)\/\d+\/(.*?)\//.exec(headers.authorization ?? '') ?? []
    requests.push({ key, region, headers })
    const [status, code] = refusals.get(key) ?? []
    if (status !== undefined) response.writeHead(status).end(`<Error><Code>${code}</Code></Error>`)
    else response.end(url!.includes('GetObject') ? content : '')
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(async () => await server[Symbol.asyncDispose]())
  t.beforeEach(() => {
    requests.length = 0
    refusals.clear()
  })
  return { requests, refusals, endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}` }
}

const [usual, other, roles] = [await serve(), await serve(), await serve()]
const folder = t.testdir()
for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) delete process.env[name]
Object.assign(process.env, {
  AWS_ENDPOINT_URL: usual.endpoint,
  AWS_SHARED_CREDENTIALS_FILE: join(folder, 'credentials'),
  AWS_CONFIG_FILE: join(folder, 'config'),
  // A search that goes beyond the files ends at this test's server.
  AWS_CONTAINER_CREDENTIALS_FULL_URI: roles.endpoint,
  AWS_EC2_METADATA_DISABLED: 'true'
})

const writeKey = (profile: string, key: string): void =>
  writeFileSync(join(folder, 'credentials'), `[${profile}]\naws_access_key_id=${key}\naws_secret_access_key=secret\n`)

async function open (t: Test, options: string) {
  const env = { ...process.env, AWS_ACCESS_KEY_ID: 'usual', AWS_SECRET_ACCESS_KEY: 'secret' }
  const retries = { attemptsMax: 1, backOff: { firstMs: 1, msMax: 1 }, idleMs: 30_000 }
  const store = await openStore(`s3://bucket?${options}`, { env, retries })
  t.teardown(() => store.close())
  return store
}

for (const options of ['credentials=auto', 'profile=default']) {
  t.test(`with ${options}, refused requests succeed with the key that is now in the file`, async t => {
    override(t, renewalBackoff, { pauseMs: 0 })
    writeKey('default', 'key-0')
    const store = await open(t, options)
    for (const [index, refusal] of ([[400, 'ExpiredToken'], [403, 'InvalidAccessKeyId']] as const).entries()) {
      writeKey('default', `key-${index + 1}`)
      usual.refusals.set(`key-${index}`, refusal)
      await Promise.all([store.put('a', [content]), store.get('a'), store.remove('a')])
      t.equal(usual.requests.at(-1)!.key, `key-${index + 1}`)
    }
  })
}

t.test('a request is not repeated with the same key, and the next search waits for its time', async t => {
  override(t, renewalBackoff, { pauseMs: 3_600_000 })
  writeKey('own', 'first')
  const store = await open(t, 'profile=own')
  usual.refusals.set('first', [403, 'AccessDenied'])
  usual.requests.length = 0
  await t.rejects(store.get('a'), /AccessDenied/)
  t.equal(usual.requests.length, 1)
  writeKey('own', 'second')
  await t.rejects(store.get('a'), /AccessDenied/)
})

t.test('the key stays in use if its file is empty during the search', async t => {
  writeKey('own', 'first')
  const store = await open(t, 'profile=own')
  writeFileSync(join(folder, 'credentials'), '')
  usual.refusals.set('first', [403, 'AccessDenied'])
  await t.rejects(store.get('a'), /AccessDenied/)
  usual.refusals.clear()
  await t.resolves(store.get('a'))
})

t.test('two stores each use their own endpoint, region and key', async t => {
  writeKey('offsite', 'second')
  await open(t, `endpoint=${other.endpoint}&region=eu-west-1&profile=offsite`)
  await open(t, '')
  t.match(other.requests, [{ key: 'second', region: 'eu-west-1' }])
  t.match(usual.requests, [{ key: 'usual', region: 'us-east-1' }])
})

t.test('a mistyped profile falls back neither on other keys nor on a role', async t => {
  writeKey('default', 'first')
  await t.rejects(open(t, 'profile=mistyped'), /no credentials were found.*mistyped/)
  t.same(roles.requests, [])
})

t.test('writes ask for encryption, but reads do not, because Amazon would refuse them', async t => {
  const [header, arn] = ['x-amz-server-side-encryption', 'arn:aws:kms:eu-west-1:111122223333:key/12-ab']
  const store = await open(t, `encryption=aws:kms&kms_key=${arn}`)
  await store.put('a', [content])
  t.has(usual.requests.pop()!.headers, { [header]: 'aws:kms', [`${header}-aws-kms-key-id`]: arn })
  await store.get('a')
  t.equal(usual.requests.pop()!.headers[header], undefined)
})

t.test('an invalid option is named, and no secret in it is shown', async t => {
  const login = `endpoint=${other.endpoint.replace('//', '//key:hunter2@')}`
  await t.rejects(open(t, login), /^the option endpoint of an S3 store must be a URL without credentials$/)
  t.notMatch(valueWithoutSecrets(`s3://bucket?${login}`), 'hunter2')
  await t.rejects(open(t, 'region=a.b/'), /the option region/)
  await t.rejects(open(t, 'encryption=yes'), /must be AES256/)
  await t.rejects(open(t, 'kms_key=alias/a'), /needs encryption=aws:kms/)
})

t.test('a recorded URL chooses no endpoint or profile, unless the user has named it too', async t => {
  writeKey('default', 'first')
  const archives = new Archives(openStore)
  t.teardown(() => archives.close())
  const urlOf = (options: string): string => `s3://bucket?credentials=auto&${options}`
  const recorded = (options: string) => Array.fromAsync(archives.ifPresent(urlOf(options), 'use --archive'))
  const [named, unnamed] = [`endpoint=${usual.endpoint}`, `endpoint=${other.endpoint}`]
  for (const options of [unnamed, `${named}?${unnamed}`, unnamed.replace('e', '%65'), 'profile=default']) {
    await t.rejects(recorded(options), /only if you name it yourself; use --archive/, options)
    await t.rejects(archives.ofBrokers(undefined, urlOf(options)), /yourself; give its place with --archive/, options)
  }
  t.same([...usual.requests, ...other.requests], [])
  await t.resolves(recorded(named))
  await archives.ofBrokers(urlOf(unnamed), '')
  await t.resolves(recorded(unnamed))
})

t.test("a read uses the caller's memory only if that has the object's size", async t => {
  const store = await open(t, '')
  for (const bytes of [content.length - 1, content.length, content.length + 1]) {
    const spare = Buffer.alloc(bytes)
    const read = await store.get('a', undefined, spare)
    t.same(Buffer.from(read!), content)
    t.equal(read === spare, bytes === content.length)
  }
})
