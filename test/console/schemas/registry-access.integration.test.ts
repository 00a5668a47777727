/** How the CLI and the console reach a registry: its instances, and the trust and login of client.properties. */
import { execFileSync, spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import t, { type Test } from 'tap'
import { Registry } from '../../../src/console/schemas/registry.ts'
import { openBroker, temporaryFolder } from '../../broker/kit.ts'
import { runHere } from '../../cli/in-process.ts'
import { connect } from '../../client/consumer-kit.ts'
import { apiOf, okOf } from '../api/kit.ts'
import { securityFolder } from '../../security/kit.ts'
import { Issued } from '../../security/openssl.ts'
import { until } from '../../support/until.ts'
import { lamp, lamps, type Routes, serveRegistry, shop } from './registry-kit.ts'

const serve = async (route: Routes[string]) => await serveRegistry(t, { 'schemas/ids/1': route })
const working = await serveRegistry(t, shop)
const hanging = await serve(() => {})
const broken = [
  hanging,
  await serve((_, response) => response.write('{')),
  await serve((_, response) => response.writeHead(503).end()),
  await serve(request => request.destroy())
]
const list = [...broken, working].map(({ url }) => url).join(', ')

const security = await securityFolder(t)
const issuer = new Issued(await temporaryFolder(t), 'root')
const client = issuer.issue('client', 'client')
const secured = await serveRegistry(t, shop, await security.serverCertificate())
const mutual = await serveRegistry(t, shop, {
  ...await security.serverCertificate(),
  ca: issuer.cert,
  requestCert: true
})
const pathOf = (name: string): string => join(client.dir, name).replaceAll('\\', '/')

function write (name: string, content: string | Buffer): string {
  writeFileSync(pathOf(name), content)
  return pathOf(name)
}
const [ca, token] = [write('trusted.pem', security.ca), write('token', 'from-file')]
client.keystore('secret')

const broker = await openBroker(t, { threads: 1, httpConsole: 'on', schemaRegistryUrl: list })
await connect(t, broker).producer().sendBatch([{ topic: 'orders', ...lamps.avro }])
const decoded = { code: 0, stdout: `${lamp}\n`, stderr: '' }

async function consume (t: Test, url: string, lines: readonly string[] = [], ...flags: string[]) {
  const text = [`bootstrap.servers=${broker.address}`, `schema.registry.url=${url}`, ...lines].join('\n')
  const profile = write('client.properties', text)
  return await runHere(t, ['consume', 'orders', '--decode', '--timeout', '1m', '--profile', profile, ...flags])
}
const ssl = (...lines: string[]): string[] => lines.map(line => `schema.registry.ssl.${line}`)
const lookUp = async (registry: Registry, id = 1) => await registry.lookUp({ id, subject: 'orders-value' }).result

await t.test('the CLI and the console pass over instances that hang or fail', async t => {
  t.same(await consume(t, list), decoded)
  const yaml = write('a.yaml', `broker_addrs: ${broker.address}\nschema_registry:\n  url: [${list}]`)
  t.same(await runHere(t, ['consume', 'orders', '--decode', '--timeout', '1m', '--profile', yaml]), decoded)
  const ok = okOf(apiOf(broker.address))
  await until(async () => (await ok('GET /topics/orders/messages')).items[0].value.decoded !== undefined)
})

await t.test('a late response counts, and so does a retry while another instance hangs', async t => {
  const silent = await serve(() => {})
  const late = await serve(async (_, response) => {
    await until(() => silent.requests.length > 0)
    response.writeHead(late.requests.length === 1 ? 503 : 200).end('{"schema": "int"}')
  })
  t.match(await lookUp(new Registry({ url: `${late.url},${silent.url}` })), { format: 'avro' })
  await until(() => silent.requests[0]!.socket.destroyed)
})

await t.test('an instance that has failed is asked again when the other one stops', async t => {
  const routes: Routes = { ...shop, 'schemas/ids/1': (_, response) => response.writeHead(500).end() }
  const [first, second] = [await serveRegistry(t, routes), await serveRegistry(t, shop)]
  const registry = new Registry({ url: `${first.url},${second.url}` })
  t.match(await lookUp(registry), { format: 'avro' })
  second.close()
  t.match(await lookUp(registry, 2), { format: 'protobuf' })
  t.match(await lookUp(registry), { message: 'status 500' })
})

await t.test('each kind of login is sent', async t => {
  const basic = `Basic ${btoa('anna:s@:t')}`
  const [basicFrom, bearerFrom] = ['basic.auth.credentials.source=', 'bearer.auth.credentials.source=']
  const jaas = 'sasl.jaas.config=a.B required username="anna" password="s@:t";'
  const { url, requests } = working
  for (const [authorization, address, ...lines] of [
    [basic, url, `${basicFrom}USER_INFO`, 'schema.registry.basic.auth.user.info=anna:s@:t'],
    [basic, url.replace('//', '//anna:s%40:t@'), `${basicFrom}URL`],
    [basic, url, `schema.registry.${basicFrom}SASL_INHERIT`, 'security.protocol=PLAINTEXT', jaas],
    ['Bearer from-file', url, `${bearerFrom}OAUTHBEARER`, `bearer.auth.issuer.endpoint.url=${pathToFileURL(token)}`],
    ['Bearer t', url, `${bearerFrom}STATIC_TOKEN`, 'bearer.auth.token=t', 'bearer.auth.logical.cluster=lsrc-1']
  ]) {
    t.notMatch((await consume(t, address!, lines, '--schema-registry-url', url)).stderr, 'these keys')
    t.equal(requests.at(-1)!.headers.authorization, authorization)
  }
  t.equal(requests.at(-1)!.headers['target-sr-cluster'], 'lsrc-1')
})

await t.test('a login goes to some of its instances, but never to a list with a stranger', async t => {
  const login = ['bearer.auth.token=t']
  await consume(t, list, login, '--schema-registry-url', `${working.url}/`)
  t.equal(working.requests.at(-1)!.headers.authorization, 'Bearer t')
  t.match((await consume(t, hanging.url, login, '--schema-registry-url', list)).stderr, 'for another address')
  t.equal(working.requests.at(-1)!.headers.authorization, undefined)
})

await t.test('the certificates of Java and librdkafka apply', async t => {
  const store = [`keystore.location=${pathOf('store.p12')}`, 'keystore.password=secret', 'key.password=secret']
  const pair = [`certificate.location=${pathOf('chain.pem')}`, `key.location=${pathOf('key.pem')}`]
  t.same(await consume(t, mutual.url, ssl('truststore.type=PEM', `truststore.location=${ca}`, ...store)), decoded)
  t.same(await consume(t, mutual.url, ssl(`ca.location=${ca}`, ...pair)), decoded)
  const { url } = await serveRegistry(t, shop, await security.serverCertificate(['other.test']))
  t.match((await consume(t, url, ssl(`ca.location=${ca}`))).stderr, 'ALTNAME')
  t.same(await consume(t, url, ssl(`ca.location=${ca}`, 'endpoint.identification.algorithm=')), decoded)
  t.match(await consume(t, secured.url, ssl(`ca.location=${ca}`, store[0]!)), {
    ...decoded,
    stderr: /is ignored: .* schema.registry.ssl.keystore.password/
  })
})

const skip = spawnSync('keytool', ['-J-version']).error !== undefined && 'Java is not installed'
await t.test("keytool's JKS stores apply", { skip }, async t => {
  const keytool = (line: string) =>
    execFileSync('keytool', `-J-XX:TieredStopAtLevel=1 ${line} -noprompt`.split(' '), {
      cwd: client.dir,
      stdio: 'pipe'
    })
  keytool('-importcert -file trusted.pem -keystore all.jks -storetype JKS -storepass of-store')
  keytool('-importkeystore -srckeystore store.p12 -srcstorepass secret -destkeystore all.jks -deststorepass of-store')
  const stores = ['truststore', 'keystore'].map(kind => `${kind}.location=${pathOf('all.jks')}`)
  const read = async (...lines: string[]) => await consume(t, mutual.url, ssl(...stores, ...lines))
  t.same(await read('keystore.password=of-store', 'key.password=secret'), decoded)
  t.match((await read('keystore.password=of-store')).stderr, 'its password in schema.registry.ssl.key.password')
  t.match((await read('truststore.password=x')).stderr, 'wrong password in schema.registry.ssl.truststore.password')
  write('all.jks', readFileSync(pathOf('all.jks')).subarray(0, 200))
  t.match((await read()).stderr, 'cut off or damaged')
})

await t.test('variables fill in what the profile lacks, unless they are for another registry', async t => {
  const set = (name: string, value: string): void => {
    process.env[`RINGMQ_SCHEMA_REGISTRY_${name}`] = value
    t.teardown(() => Reflect.deleteProperty(process.env, `RINGMQ_SCHEMA_REGISTRY_${name}`))
  }
  set('CA_FILE', ca)
  set('TOKEN_FILE', token)
  t.same(await consume(t, secured.url), decoded)
  t.equal(secured.requests.at(-1)!.headers.authorization, 'Bearer from-file')
  t.match(await consume(t, working.url, ['bearer.auth.token=t']), {
    ...decoded,
    stderr: /TOKEN_FILE is ignored.*has its own\n.*CA_FILE is ignored.*https/
  })
  set('URL', secured.url)
  t.match((await consume(t, working.url)).stderr, 'names another registry')
  t.equal(working.requests.at(-1)!.headers.authorization, undefined)
})
