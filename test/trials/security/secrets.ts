/**
 * Plants secrets, uses them rightly and wrongly on brokers that log at the level trace, and searches all that the
 * brokers, the SDK and the command line have written.
 */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { cpSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import type { IncomingMessage } from 'node:http'
import { request } from 'node:https'
import { connect } from 'node:net'
import { basename, join } from 'node:path'
import { text } from 'node:stream/consumers'
import { connect as connectTls } from 'node:tls'
import { inspect } from 'node:util'
import type { Test } from 'tap'
import { RingMQ, type RingMQOptions } from '../../../src/index.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { saslMechanisms } from '../../../src/security/sasl/mechanisms.ts'
import { writeBearer } from '../../../src/security/sasl/oauth-bearer.ts'
import { writePlain } from '../../../src/security/sasl/plain.ts'
import { iterationsMin, randomSalt, saltPassword } from '../../../src/security/sasl/scram-keys.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { requestFrame } from '../../support/raw-client.ts'
import type { Output } from '../../cli/in-process.ts'
import type { Cluster } from '../../support/cluster.ts'
import { sleep } from '../../support/cluster-client.ts'
import { BrokerProcess } from '../../support/broker-process.ts'
import { EtcdServer } from '../../net/discovery/kit.ts'
import { freePort } from '../../support/ports.ts'
import { until } from '../../support/until.ts'
import { SecurityFolder } from '../../security/kit.ts'
import { connectAs } from '../../security/raw-users.ts'
import { signingKey, TokenIssuer } from '../../security/token-issuer.ts'
import { framed } from './fuzz/wire.ts'
import { Planted } from './planted.ts'
import {
  commandLine,
  metricIn,
  prepareCluster,
  securityFlags,
  sizeFlags,
  startAll,
  succeeding,
  untilSecured,
  waitMsMax
} from './stage.ts'

interface Scene {
  readonly planted: Planted
  readonly folder: SecurityFolder
  readonly issuer: TokenIssuer
  readonly cluster: Cluster
  /** Keeps an output for the search. */
  keep(source: string, output: unknown): void
  /** Writes a file that is meant to hold a secret, and returns its path. */
  file(name: string, content: string): string
  /** Runs a command that may fail, and keeps its output. */
  ringmq(...args: string[]): Promise<Output>
}

export async function secrets (t: Test, { isShort }: { readonly isShort: boolean }): Promise<void> {
  const [home, logs] = [await temporaryFolder(t), await temporaryFolder(t)]
  const planted = new Planted()
  const outputs: Array<[source: string, content: Buffer | string]> = []
  const keep: Scene['keep'] = (source, output) => {
    const options = { depth: 8, showHidden: true, maxStringLength: null, maxArrayLength: null }
    outputs.push([source, typeof output === 'string' ? output : inspect(output, options)])
  }
  const file: Scene['file'] = (name, content) => {
    writeFileSync(join(home, name), content, { mode: 0o600 })
    return join(home, name)
  }
  const command = commandLine(t, isShort)
  const ringmq: Scene['ringmq'] = async (...args) => {
    const output = await command(...args)
    keep(`ringmq ${args.slice(0, 2).join(' ')} ${basename(args.at(-1)!)}`, output.stdout + output.stderr)
    return output
  }

  /** The variables of each broker. */
  const variables: Array<Record<string, string>> = []
  const cluster = await prepareCluster(t, isShort ? 1 : 3, {
    flags: ['--logging-level', 'trace', ...sizeFlags(isShort)],
    each: index => ({ knows: [], env: variables[index] ?? {} })
  })
  await ringmq('security', 'init', join(home, 'security'), ...cluster.addresses)
  const folder = new SecurityFolder(join(home, 'security'))
  plantFolder(planted, folder, 'first')
  const scene = { planted, folder, issuer: await TokenIssuer.start(t, folder), cluster, keep, file, ringmq }
  const shared = {
    ...scene.issuer.brokerVariables(),
    ...await startEtcd(t, scene),
    RINGMQ_SECURITY: 'on',
    RINGMQ_SECURITY_DIR: folder.paths.brokerDir
  }
  const jobsPorts: number[] = []
  for (const { index, name, place } of cluster.nodes) {
    jobsPorts.push(await freePort())
    const jobs = {
      name: 'jobs',
      protocol: 'jobs',
      bind: `127.0.0.1:${jobsPorts[index]}`,
      tls: 'off',
      principal: 'User:a'
    }
    const own = { RINGMQ_RAFT_ADDR: place.raftAddress, RINGMQ_LOG_DIR: join(logs, name) }
    variables.push({ ...shared, ...own, RINGMQ_LISTENERS: JSON.stringify([jobs]) })
  }
  await startAll(cluster)
  await untilSecured(cluster, folder)

  const password = await administer(scene)
  await useSdk(t, scene, password)
  await useRawClients(scene, password, jobsPorts[0]!)
  await useWrongFiles(t, scene, password)
  const configFlags = [...securityFlags(folder), '--discovery-etcd-user', 'ringmq']
  configFlags.push('--discovery-etcd-password-file', join(home, 'etcd.password'))
  for (const format of [[], ['--json']]) await succeeding(ringmq)('config', 'show', ...configFlags, ...format)
  if (!isShort) await failToStart(t, scene, shared)
  await damageAndRotate(scene)

  for (const node of cluster.nodes) {
    for (const path of ['/metrics', '/cluster/status', '/health']) keep(path, await folder.getText(node, path))
  }
  await Promise.all(cluster.nodes.map(async ({ index, name, process }) => {
    await cluster.stop(index)
    keep(`the output of ${name}`, process!.output)
  }))
  for (const dir of [logs, ...cluster.nodes.map(({ dataDir }) => dataDir)]) outputs.push(...filesIn(dir))

  const bytes = outputs.reduce((sum, [, content]) => sum + content.length, 0)
  t.comment(`${planted.names.length} secrets; ${outputs.length} outputs and files with ${bytes} bytes`)
  t.same(outputs.flatMap(([source, content]) => planted.foundIn(content).map(name => `${name} in ${source}`)), [])
  const has = (ending: string, part: string): boolean =>
    outputs.some(([source, content]) => source.endsWith(ending) && content.includes(part))
  t.ok(has('audit.log', 'the password is wrong') && has('ringmq.log', 'previous content'), 'the logs were searched')
  t.ok(has('.log', 'a message of alice'), 'the data was searched')
  const atHome = filesIn(home).flatMap(([, content]) => planted.foundIn(content))
  const expected = ['the last key of the brokers', 'the last cluster secret', "etcd's password", "the CA's key"]
  t.same(expected.filter(name => !atHome.includes(name)), [], 'the search finds secrets in the files that hold them')
}

const filesIn = (dir: string): Array<[string, Buffer]> =>
  readdirSync(dir, { recursive: true, withFileTypes: true }).filter(entry => entry.isFile())
    .map(({ parentPath, name }) => [join(parentPath, name), readFileSync(join(parentPath, name))])

function plantFolder (planted: Planted, { paths, adminPassword }: SecurityFolder, age: string): void {
  const read = (path: string): string => readFileSync(path, 'utf8')
  planted.add("the administrator's password", adminPassword)
  planted.key("the CA's key", read(paths.caKey))
  planted.key(`the ${age} key of the brokers`, read(paths.brokerKey))
  for (const line of read(paths.clusterSecret).trim().split('\n')) {
    planted.binary(`the ${age} cluster secret`, Buffer.from(line, 'base64'))
  }
  // Unlike the verifiers of other users, these have no place in the data.
  for (const key of read(paths.adminScram).trim().split('\n').flatMap(line => line.split('$')[2]!.split(':'))) {
    planted.binary("the administrator's verifiers", Buffer.from(key, 'base64'))
  }
}

/** Starts an etcd that requires TLS and a password, and returns the brokers' variables for it. */
async function startEtcd (t: Test, { planted, folder, file }: Scene): Promise<Record<string, string>> {
  const [server, client] = [await folder.serverCertificate(), await folder.clientCertificate('brokers')]
  const { endpoint } = await EtcdServer.start(t, [
    `--cert-file=${file('etcd.pem', server.cert)}`,
    `--key-file=${file('etcd.key', server.key)}`,
    '--bcrypt-cost=4'
  ])
  const password = planted.password("etcd's password")
  planted.key('the key for etcd', client.key)
  const calls = {
    'user/add': { name: 'root', password },
    'role/add': { name: 'root' },
    'user/grant': { user: 'root', role: 'root' },
    enable: {}
  }
  for (const [path, body] of Object.entries(calls)) {
    const options = { method: 'POST', ca: folder.ca, agent: false }
    const sent = request(`https://${endpoint}/v3/auth/${path}`, options).end(JSON.stringify(body))
    const [response] = await once(sent, 'response') as [IncomingMessage]
    if (response.resume().statusCode !== 200) throw new Error(`etcd's ${path}: HTTP ${response.statusCode}`)
  }
  return {
    RINGMQ_DISCOVERY_TYPE: 'etcd',
    RINGMQ_DISCOVERY_ENDPOINTS: `https://${endpoint}`,
    RINGMQ_DISCOVERY_ETCD_CA_FILE: folder.paths.ca,
    RINGMQ_DISCOVERY_ETCD_CERT_FILE: file('etcd-client.pem', client.cert),
    RINGMQ_DISCOVERY_ETCD_KEY_FILE: file('etcd-client.key', client.key),
    RINGMQ_DISCOVERY_ETCD_USER: 'root',
    RINGMQ_DISCOVERY_ETCD_PASSWORD_FILE: file('etcd.password', `${password}\n`)
  }
}

/** Creates users and shows what an administrator can see. Returns the password of `alice`. */
async function administer ({ planted, folder, cluster, keep, file, ringmq }: Scene): Promise<string> {
  const [first, password] = [planted.password("alice's first password"), planted.password("alice's password")]
  const commands = [
    ['topic', 'create', '--topic', 'orders'],
    ['user', 'add', 'alice', '--password-file', file('first', first)],
    ['user', 'passwd', 'alice', '--keep-connections', '--password-file', file('alice', password)],
    ['acl', 'grant', '--user', '*', '--role', 'producer', '--topic', 'orders'],
    ['user', 'list', '--json'],
    ['security', 'status', '--json'],
    ['whoami']
  ]
  for (const args of commands) await succeeding(ringmq)(...args, '--profile', folder.paths.profile)
  await succeeding(ringmq)('whoami', '--command-config', folder.paths.clientProperties)

  const admin = await connectAs('admin', cluster.addresses[0]!, folder)
  const salting = { salt: randomSalt(), iterations: iterationsMin }
  const saltedPassword = await saltPassword('SCRAM-SHA-256', planted.password("bob's password"), salting)
  planted.binary("bob's salted password, which is enough to log in", Buffer.from(saltedPassword))
  const upsertions = ['bob', 'no:name'].map(name => ({ name, mechanism: 1, ...salting, saltedPassword }))
  keep('AlterUserScramCredentials', await admin.call(apis.alterUserScramCredentials, 0, { deletions: [], upsertions }))
  const { brokers } = await admin.call(apis.metadata, 12, { topics: [] })
  const resources = brokers.map(({ nodeId }) => ({ resourceType: 4, resourceName: String(nodeId) }))
  keep('DescribeConfigs', await admin.call(apis.describeConfigs, 2, { resources, includeSynonyms: true }))
  admin.close()
  return password
}

async function useSdk (t: Test, { planted, folder, issuer, cluster, keep }: Scene, password: string): Promise<void> {
  const tls = { ca: folder.ca }
  const send = async (options: Omit<RingMQOptions, 'brokers'>): Promise<boolean> => {
    try {
      await using client = new RingMQ({ brokers: cluster.addresses, ...options })
      const producer = client.producer()
      await producer.send({ topic: 'orders', value: 'a message of alice' })
      keep('a printed client', [client, producer])
      return true
    } catch (error) {
      keep('an error of the SDK', error)
      return false
    }
  }
  for (const mechanism of ['SCRAM-SHA-256', 'SCRAM-SHA-512', 'PLAIN'] as const) {
    const sasl = { mechanism, username: 'alice', password }
    await until(async () => await send({ tls, sasl }), `${mechanism} works`)
    const wrong = planted.password(`a wrong password for ${mechanism}`)
    t.notOk(await send({ tls, sasl: { ...sasl, password: wrong } }))
    t.notOk(await send({ tls, sasl: { ...sasl, username: 'nobody' } }))
  }
  const bearing = async (name: string, token: string): Promise<boolean> =>
    await send({ tls, sasl: { mechanism: 'OAUTHBEARER', token: () => planted.token(name, token) } })
  t.ok(await bearing('a valid token', await issuer.token('carol')))
  t.notOk(await bearing('an expired token', await issuer.token('carol', { exp: 1 })))
  t.notOk(await bearing('a token for another audience', await issuer.token('carol', { aud: 'other' })))
  t.notOk(await bearing('a forged token', await issuer.token('carol', {}, await signingKey('first'))))

  const { cert, key } = await folder.clientCertificate('dave')
  planted.key("a client's key", key)
  const sasl = { mechanism: 'PLAIN', username: 'alice', password }
  t.ok(await send({ tls: { ...tls, cert, key }, sasl } as RingMQOptions))
  const mistakes = [
    { sasl },
    { tls: true, sasl },
    { tls, sasl: password },
    { tls, sasl: { ...sasl, password: Buffer.from(password) } },
    { tls, sasl: { ...sasl, password: `${password}\0` } },
    { tls, sasl: { mechanism: 'PLAIN', username: 'alice', passwort: password } },
    { tls, sasl: { mechanism: 'OAUTHBEARER', token: () => `${password} is no token` } },
    { tls: key, sasl },
    { tls: { ...tls, cert: key, key: cert }, sasl },
    { tls: { ...tls, cert, key: key.slice(0, -60) }, sasl }
  ]
  for (const options of mistakes) await send({ ...options, timeout: 2000 } as RingMQOptions)
}

/** Sends credentials as confused clients do: in another form, at another time, or to another port. */
async function useRawClients (scene: Scene, password: string, jobsPort: number): Promise<void> {
  const { planted, folder, issuer, cluster, keep } = scene
  const { address, place } = cluster.nodes[0]!
  const token = planted.token('a token over HTTP', await issuer.token('carol'))
  const wrong = planted.password('a wrong password over HTTP')
  const send = async (to: string, isTls: boolean, bytes: Buffer): Promise<void> => {
    const options = { host: '127.0.0.1', port: Number(to.split(':')[1]), ca: folder.ca }
    const socket = isTls ? connectTls(options) : connect(options)
    // A broker waits for the rest of some of these inputs.
    socket.setTimeout(2000, () => socket.end()).write(bytes)
    keep('a raw response', await text(socket).catch(String))
  }
  const messages = [writePlain({ user: 'alice', password }), writeBearer(token), Buffer.from(password)]
  const frames = messages.flatMap(
    authBytes => [framed(authBytes), requestFrame(apis.saslAuthenticate, 2, { authBytes })]
  )
  const handshakes = saslMechanisms.flatMap(mechanism =>
    [0, 1].map(version => requestFrame(apis.saslHandshake, version, { mechanism }))
  )
  const requests = [
    ...[`alice:${password}`, `alice:${wrong}`, password].map(pair => `authorization: Basic ${btoa(pair)}`),
    ...[`Bearer ${token}`, `Bearer ${token}x`, token, `Basic ${password}`].map(value => `authorization: ${value}`),
    `broken header ${password}`
  ].map(header => Buffer.from(`GET /metrics?access_token=${token} HTTP/1.1\r\nhost: a\r\n${header}\r\n\r\n`))
  const afterHandshakes = handshakes.flatMap(handshake => frames.map(frame => Buffer.concat([handshake, frame])))
  await Promise.all([
    ...[...frames, ...afterHandshakes, ...requests].map(async bytes => await send(address, true, bytes)),
    ...[address, place.raftAddress, `127.0.0.1:${jobsPort}`].flatMap(to =>
      [...frames, ...requests, Buffer.from(`auth ${password}\r\n`)].map(async bytes => await send(to, false, bytes))
    )
  ])
}

/** Gives the command line files with mistakes next to a secret. */
async function useWrongFiles (t: Test, { planted, folder, cluster, file, ringmq }: Scene, password: string) {
  const { paths } = folder
  const wrong = planted.password('a wrong password in a file')
  const head = `broker_addrs: ${JSON.stringify(cluster.addresses)}\ntls:\n  ca_file: ${paths.ca}\n`
  const properties = readFileSync(paths.clientProperties, 'utf8')
  const files = [
    ['--profile', file('wrong.yaml', `${head}sasl:\n  username: alice\n  password_file: ${file('wrong', wrong)}\n`)],
    ['--profile', file('inline.yaml', `${head}sasl:\n  username: alice\n  password: ${password}\n`)],
    ['--profile', file('unclosed.yaml', `${head}sasl:\n  username: alice\n  password: "${password}\n`)],
    ['--profile', file('scalar.yaml', `${head}sasl: ${password}\n`)],
    ['--profile', paths.adminPassword],
    ['--profile', paths.caKey],
    ['--command-config', file('wrong.properties', properties.replace(folder.adminPassword, wrong))],
    ['--command-config', file('unclosed.properties', properties.replace('";', ''))],
    ['--command-config', paths.adminPassword]
  ]
  for (const args of files) t.not((await ringmq('whoami', ...args)).code, 0, `${basename(args[1]!)} is rejected`)
  const inline = file('broker.yaml', `discovery:\n  etcd:\n    user: root\n    password: ${password}\n`)
  for (const path of [inline, paths.clientProperties, paths.profile]) await ringmq('config', 'show', '--config', path)
}

/** Starts brokers that have a wrong secret, and waits for their complaint. */
async function failToStart (t: Test, { planted, folder, keep, file }: Scene, shared: Record<string, string>) {
  const dir = await temporaryFolder(t)
  cpSync(folder.paths.brokerDir, dir, { recursive: true })
  const foreign = randomBytes(32)
  planted.binary("another cluster's secret", foreign)
  writeFileSync(join(dir, 'cluster.secret'), foreign.toString('base64'))
  const wrong = file('etcd.wrong', planted.password('a wrong password for etcd'))
  const cases = [
    [{ RINGMQ_SECURITY_DIR: dir }, /cluster\.secret/],
    [{ RINGMQ_DISCOVERY_ETCD_PASSWORD_FILE: wrong }, /discovery\.etcd\.user/]
  ] as const
  for (const [changes, complaint] of cases) {
    const broker = BrokerProcess.spawn({
      dataDir: await temporaryFolder(t),
      flags: ['--node-id', 'late', '--bind-addr', '127.0.0.1', '--threads', '1', '--logging-level', 'trace'],
      env: { ...shared, ...changes, RINGMQ_RAFT_ADDR: `127.0.0.1:${await freePort()}` }
    })
    await until(() => complaint.test(broker.output)).finally(async () => await broker.kill()).catch(() =>
      t.fail(`a broker does not complain about ${complaint}: ${broker.output.slice(-2000)}`)
    )
    keep('the output of a broker with a wrong secret', broker.output)
  }
}

/** The brokers read damaged files, and then new ones. */
async function damageAndRotate ({ planted, folder, cluster, ringmq }: Scene): Promise<void> {
  const { brokerKey, clusterSecret, adminScram } = folder.paths
  const untilInvalid = async (count: number): Promise<void> =>
    await cluster.eventually(`${count} files are invalid`, waitMsMax, async () => {
      await sleep(500)
      const pages = await Promise.all(cluster.nodes.map(async node => await folder.getText(node, '/metrics')))
      return pages.every(page => metricIn(page, 'security_files_invalid') === count)
    })
  const sound = [brokerKey, clusterSecret, adminScram].map(path => [path, readFileSync(path, 'utf8')] as const)
  for (const [path, content] of sound) writeFileSync(path, `${content.slice(0, -30)}!\n`)
  await untilInvalid(sound.length)
  await ringmq('security', 'rotate-secret', folder.dir, 'add')
  for (const [path, content] of sound) writeFileSync(path, content)
  await ringmq('security', 'renew', folder.dir)
  await ringmq('security', 'rotate-secret', folder.dir, 'add')
  plantFolder(planted, folder, 'last')
  await untilInvalid(0)
}
