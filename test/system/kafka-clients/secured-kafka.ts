/**
 * `npm run trial secured-kafka`: runs the SDK and the command line against Apache Kafka with TLS, logins, ACLs and
 * quotas. It needs Java, and Maven at its first run.
 */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { UnsecuredJWT } from 'jose'
import t from 'tap'
import { startSecuredKafka } from '../../support/programs/secured-kafka.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { runHere } from '../../cli/in-process.ts'
import { Stage, watchConnections } from '../../client/security/stage.ts'
import { adminCases, loginCases, roleCases, sessionMs, tokenCases } from '../../client/security/standard-cases.ts'
import { securityFolder } from '../../security/kit.ts'
import { until } from '../../support/until.ts'

t.setTimeout(1_200_000)

const folder = await securityFolder(t)
const kafka = await startSecuredKafka(await temporaryFolder(t), folder, {
  heapMegabytes: 512,
  javaFlags: ['-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1'],
  settings: [`connections.max.reauth.ms=${sessionMs}`, 'transaction.state.log.num.partitions=1']
})
t.teardown(async () => await kafka.server.stop())
const stage = new Stage(t, `127.0.0.1:${kafka.port}`, folder)

loginCases(t, stage)
tokenCases(t, stage, async exp => new UnsecuredJWT({ sub: 'reporter', iat: exp - 3600, exp }).encode())
adminCases(t, stage)
roleCases(t, stage)

t.test('a client certificate is the login, and a missing one is named', async t => {
  const brokers = `127.0.0.1:${kafka.certificatePort}`
  await stage.addTopic('readings')
  await stage.grant('CN=sensor', 'producer', { topic: ['readings'] })
  const sensor = stage.connect(t, { brokers, tls: { ca: folder.ca, ...await folder.clientCertificate('sensor') } })
  t.match(await sensor.producer().send({ topic: 'readings', value: '21' }), { offset: 0 })
  t.match(await stage.firstFailure(t, { brokers, tls: { ca: folder.ca } }), { message: 'client certificate' })
})

t.test('a port without TLS, or without logins, is named', async t => {
  const brokers = `127.0.0.1:${kafka.plainPort}`
  const { tls, sasl } = folder.login()
  t.match(await stage.firstFailure(t, { brokers, tls, sasl }), { message: 'does not use TLS on this port' })
  t.match(await stage.firstFailure(t, { brokers, sasl }), { canRetry: false, message: 'takes no logins on this port' })
})

t.test('throttle times longer than the timeout for a response fail only messages that were not sent', async t => {
  const rate = 100_000
  await stage.addTopic('bulk')
  await stage.grant('CN=loader', 'producer', { topic: ['bulk'] })
  await stage.admin.setQuotas({ user: 'CN=loader' }, { producer_byte_rate: rate })
  await until(async () => (await stage.admin.listQuotas()).length > 0)
  // Sessions on this port never end, so that the throttle time alone decides.
  const tls = { ca: folder.ca, ...await folder.clientCertificate('loader') }
  const producer = stage.connect(t, { brokers: `127.0.0.1:${kafka.certificatePort}`, tls, timeout: 2000 }).producer()
  await producer.send({ topic: 'bulk', value: '' })
  const closed = watchConnections(t, 'close')
  const startMs = performance.now()
  // Kafka allows ten seconds of the rate at once, so the second batch earns a pause of several seconds.
  const value = Buffer.alloc(7 * rate)
  const sent = [1, 2, 3, 4].map(async () => await producer.send({ topic: 'bulk', value }))
  // Full batches go out at once. The last one waits until none is in flight, and then for the next pause.
  await t.rejects(sent.pop()!, { code: 'THROTTLING_QUOTA_EXCEEDED' })
  t.same((await Promise.all(sent)).map(({ offset }) => offset), [1, 2, 3])
  t.ok(performance.now() - startMs > 2000, `${Math.round(performance.now() - startMs)} ms`)
  t.same(closed, [])
  t.equal((await stage.admin.getTopicInfo('bulk')).partitions[0]!.end, 4)
})

t.test("the command line works with Kafka's client.properties", async t => {
  const dir = await temporaryFolder(t)
  const passwordFile = join(dir, 'password')
  writeFileSync(passwordFile, 'from-a-file\n')
  const propertiesOf = (mechanism: string, user: string, password: string): string => {
    const path = join(dir, `${user}-${password.length}-${mechanism}.properties`)
    const module = mechanism === 'PLAIN' ? 'plain.PlainLoginModule' : 'scram.ScramLoginModule'
    const lines = [
      `bootstrap.servers=${stage.address}`,
      'security.protocol=SASL_SSL',
      'ssl.truststore.type=PEM',
      `ssl.truststore.location=${folder.paths.ca}`,
      `sasl.mechanism=${mechanism}`,
      `sasl.jaas.config=org.apache.kafka.common.security.${module} required username="${user}" password="${password}";`
    ]
    writeFileSync(path, lines.join('\n'))
    return path
  }
  const run = async (properties: string, line: string, expected: RegExp, succeeds = true): Promise<void> => {
    const { code, stdout, stderr } = await runHere(t, [...line.split(' '), '--command-config', properties])
    t.match({ succeeds: code === 0, output: stdout + stderr }, { succeeds, output: expected }, line)
  }
  const admin = propertiesOf('PLAIN', 'admin', folder.adminPassword)
  const user = propertiesOf('SCRAM-SHA-512', 'erik', 'from-a-file')
  await run(admin, 'topic create --topic notes', /notes/)
  await run(admin, `user add erik --password-file ${passwordFile}`, /erik/)
  await run(admin, 'acl grant --user erik --role producer --topic notes', /Write/)
  await run(admin, 'quota set --user erik --produce-rate 1MB', /erik/)
  await until(async () => (await stage.admin.listQuotas()).some(({ entity }) => entity.user === 'erik'))
  await run(admin, 'user list', /erik/)
  await run(admin, 'acl list --user erik', /notes/)
  await run(admin, 'quota list', /erik/)
  await run(user, 'produce --topic notes --message hello', /notes/)
  await run(user, 'consume --topic notes', /needs Read on topic "notes"/, false)
  await run(admin, 'consume --topic notes', /hello/)
  await run(admin, 'group list', /billing/)
  await run(propertiesOf('SCRAM-SHA-256', 'erik', 'wrong'), 'topic list', /login of user "erik"/, false)
  await run(admin, 'acl revoke --user erik --all', /Write/)
  await run(admin, 'user delete erik', /erik/)
})
