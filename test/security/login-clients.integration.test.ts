/** Third-party clients log in over TLS with each mechanism that they have, on a broker with two threads. */
import { execFile, spawnSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { Producer, stringSerializers } from '@platformatic/kafka'
import t from 'tap'
import { RingMQ } from '../../src/index.ts'
import { isScram, saslMechanisms } from '../../src/security/sasl/mechanisms.ts'
import { temporaryFolder } from '../broker/kit.ts'
import kafkajs, { type KafkaConfig, type SASLOptions } from '../support/kafkajs.ts'
import { openSecuredBroker, securityFolder } from './kit.ts'
import { signingKey, TokenIssuer } from './token-issuer.ts'

const folder = await securityFolder(t)
const issuer = await TokenIssuer.start(t, folder)
issuer.keys.push(await signingKey('rsa', 'RS256'))
const dir = await temporaryFolder(t)
const { address } = await openSecuredBroker(t, folder, {
  ...issuer.brokerOptions(),
  dataDir: join(dir, 'data'),
  logDir: join(dir, 'logs'),
  threads: 2,
  listeners: [{ name: 'default', auth: ['certificate', 'scram-sha-256', 'scram-sha-512', 'plain', 'oauthbearer'] }]
})
const { ca } = folder
const topic = 'orders'
const alice = { username: 'alice', password: 'sécret, = 1' }
const certificate = await folder.clientCertificate('service')
const mq = new RingMQ({ brokers: [address], ...folder.login() })
t.teardown(async () => await mq.close())
await mq.admin().setUser(alice.username, { password: alice.password })
await mq.admin().createTopic({ name: topic })
await mq.admin().createAcls(['User:alice', 'User:oauth:app', 'User:CN=service'].map(principal => (
  { principal, operation: 'Write', resourceType: 'Topic', resourceName: topic }
)))

async function sendByKafkajs (config: Partial<KafkaConfig>): Promise<void> {
  const { Kafka, logLevel, Partitioners } = kafkajs
  const common = { brokers: [address], ssl: { ca }, logLevel: logLevel.NOTHING, connectionTimeout: 60_000 }
  const producer = new Kafka({ ...common, ...config })
    .producer({ createPartitioner: Partitioners.DefaultPartitioner })
  try {
    await producer.connect()
    await producer.send({ topic, messages: [{ value: 'kafkajs' }] })
  } finally {
    await producer.disconnect()
  }
}

t.test('kafkajs', async t => {
  for (const mechanism of ['scram-sha-256', 'scram-sha-512', 'plain']) {
    await t.resolves(sendByKafkajs({ sasl: { mechanism, ...alice } as SASLOptions }), mechanism)
  }
  await t.resolves(sendByKafkajs({ ssl: { ca, ...certificate } }), 'certificate')
  let tokens = 0
  const oauthBearerProvider = async () => ({ value: await issuer.token('app', { jti: String(tokens++) }) })
  // With this threshold, kafkajs logs in again before each request.
  await sendByKafkajs({ sasl: { mechanism: 'oauthbearer', oauthBearerProvider }, reauthenticationThreshold: 4e6 })
  t.ok(tokens > 2, `${tokens} tokens`)
  const wrong = { mechanism: 'plain', ...alice, password: 'wrong' } as const
  await t.rejects(sendByKafkajs({ sasl: wrong, retry: { retries: 0 } }), /credentials are invalid/)
})

t.test('@platformatic/kafka', async t => {
  const send = async (options: object): Promise<void> => {
    const base = { clientId: 'test', bootstrapBrokers: [address], serializers: stringSerializers, tls: { ca } }
    const producer = new Producer({ ...base, ...options })
    await producer.send({ messages: [{ topic, value: 'platformatic' }] }).finally(async () => await producer.close())
  }
  const token = await issuer.token('app')
  for (const mechanism of saslMechanisms) {
    await t.resolves(send({ sasl: { mechanism, ...mechanism === 'OAUTHBEARER' ? { token } : alice } }), mechanism)
  }
  await t.resolves(send({ tls: { ca, ...certificate } }), 'certificate')
})

t.test('kcat', { skip: spawnSync('kcat', ['-V']).error !== undefined && 'kcat is not installed' }, async t => {
  const [cert, key] = [join(dir, 'cert.pem'), join(dir, 'key.pem')]
  writeFileSync(cert, certificate.cert)
  writeFileSync(key, certificate.key)
  const send = async (...settings: string[]): Promise<unknown> => {
    const flags = [`ssl.ca.location=${folder.paths.ca}`, ...settings].flatMap(setting => ['-X', setting])
    return await promisify(execFile)('kcat', ['-P', '-b', address, '-t', topic, ...flags, cert], { timeout: 60_000 })
  }
  const sasl = ['security.protocol=SASL_SSL', `sasl.username=${alice.username}`, `sasl.password=${alice.password}`]
  for (const mechanism of [...saslMechanisms.filter(isScram), 'PLAIN']) {
    await t.resolves(send(...sasl, `sasl.mechanism=${mechanism}`), mechanism)
  }
  await t.resolves(send('security.protocol=SSL', `ssl.certificate.location=${cert}`, `ssl.key.location=${key}`))
})

t.test('kafkajs does not take a reached limit of connections for a wrong password', async t => {
  const user = { user: 'oauth:app' }
  await mq.admin().setQuotas(user, { 'ringmq.connections': 1 })
  const value = await issuer.token('app')
  let logins = 0
  const oauthBearerProvider = async () => {
    if (++logins === 3) await mq.admin().setQuotas(user, { 'ringmq.connections': 100 })
    return { value }
  }
  const config = { sasl: { mechanism: 'oauthbearer', oauthBearerProvider }, connectionTimeout: 60_000 } as const
  const other = new kafkajs.Kafka({ brokers: [address], ssl: { ca }, ...config }).admin()
  t.teardown(async () => await other.disconnect())
  await other.connect()
  await t.resolves(sendByKafkajs(config), 'it sends once there is a place')
})
