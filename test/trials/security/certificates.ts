/**
 * Three brokers use a company's CA from `openssl`. Programs with Java's client, librdkafka and the SDK log in with its
 * certificates, and go on without a failed call while `security rotate-ca` replaces it with another.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Test } from 'tap'
import { lightJavaFlags } from '../../support/programs/jvm.ts'
import { kafkaClasspath } from '../../support/programs/kafka.ts'
import { adopt } from '../../support/process-stats.ts'
import { readCertificates } from '../../../src/cli/security/certificate-hosts.ts'
import type { BrokerSecurity } from '../../../src/cli/security/status-view.ts'
import { RingMQ } from '../../../src/index.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { javaClasses } from '../../system/kafka-clients/java.ts'
import { librdkafkaSettings } from '../../system/kafka-clients/login-settings.ts'
import { interpreter, preparePython } from '../../system/kafka-clients/python.ts'
import { sleep } from '../../support/cluster-client.ts'
import { until } from '../../support/until.ts'
import { SecurityFolder } from '../../security/kit.ts'
import { Issued } from '../../security/openssl.ts'
import { Shop } from './shop.ts'
import { commandLine, prepareCluster, sizeFlags, startAll, succeeding, untilSecured } from './stage.ts'

const foreignClients = ['java', 'librdkafka'] as const
const clients = [...foreignClients, 'sdk']
const password = 'changeit'

/** A root with one intermediate for brokers and one for clients. */
function company (folder: string, name: string, key: 'rsa' | 'ec') {
  const root = new Issued(folder, `${name}-root`, { key })
  const [servers, people] = ['servers', 'clients'].map(use => root.issue(`${name}-${use}`, 'authority', { key }))
  const certificates = () => Object.fromEntries(clients.map(client => [client, people!.issue(client, 'client')]))
  const [valid, revoked] = [certificates(), certificates()]
  return {
    valid,
    revoked,
    broker: servers!.issue('broker', 'server', { key }),
    ca: root.cert + servers!.cert + people!.cert,
    lists: servers!.list() + people!.list(Object.values(revoked))
  }
}

/** A program that prints "round" for each message that it has sent, read and committed. */
function startProgram (t: Test, [command, ...args]: readonly string[]) {
  const child = spawn(command!, args)
  adopt(child)
  const closed = once(child, 'close')
  let errors = ''
  child.stdin.on('error', () => {})
  child.stderr.on('data', chunk => {
    errors = (errors + String(chunk)).slice(-2000)
  })
  const program = {
    rounds: 0,
    kill: () => child.kill('SIGKILL'),
    async goesOn (count: number): Promise<void> {
      const due = program.rounds + count
      await until(() => program.rounds >= due || child.exitCode !== null, `${command} goes on`)
      if (child.exitCode !== null) throw new Error(`a call of ${command} failed: ${errors}`)
    },
    async stop (name: string): Promise<void> {
      child.stdin.end()
      t.equal((await closed)[0], 0, `${name} has made ${program.rounds} rounds without a failed call`, { errors })
    }
  }
  createInterface(child.stdout).on('line', line => line === 'round' && program.rounds++)
  t.teardown(program.kill)
  return program
}

export async function certificates (t: Test, { isShort }: { readonly isShort: boolean }): Promise<void> {
  await preparePython()
  const classpath = `${await javaClasses()}:${await kafkaClasspath()}`
  const ringmq = succeeding(commandLine(t, true))
  const home = await temporaryFolder(t)
  const [old, next] = [company(home, 'old', isShort ? 'ec' : 'rsa'), company(home, 'new', 'ec')]
  const dir = join(home, 'security')
  const copyOf = (index: number): string => join(home, `broker-${index}`)
  const cluster = await prepareCluster(t, 3, {
    flags: [...sizeFlags(isShort), '--security', 'on'],
    each: index => ({
      env: {
        RINGMQ_SECURITY_DIR: copyOf(index),
        RINGMQ_LISTENERS: '[{name: default, auth: [scram-sha-256, certificate]}]',
        RINGMQ_SECURITY_SUPER_USERS: clients.map(name => `User:CN=${name}`).join(';')
      }
    })
  })
  const brokers = cluster.addresses
  await ringmq('security', 'init', dir, ...brokers)
  const folder = Object.assign(new SecurityFolder(dir), { ca: old.ca + next.ca })
  const { paths } = folder
  const put = (name: string, content: string | Buffer, flag = 'w'): void =>
    writeFileSync(join(paths.brokerDir, name), content, { mode: 0o600, flag })
  const pauseMs = isShort ? 400 : 20
  const shop = new Shop(t, pauseMs)
  const running = new Map<string, ReturnType<typeof startProgram>>()

  const sdkOptions = (identity: Issued) => ({
    brokers,
    tls: { ca: readFileSync(paths.ca), pfx: identity.keystore(password), passphrase: password }
  })
  const start = (name: typeof foreignClients[number], identity: Issued, servers = brokers) => {
    const file = (name: string): string => join(identity.dir, name)
    const rest = [name, String(pauseMs)]
    if (name === 'librdkafka') {
      const files = { caFile: paths.ca, certFile: file('chain.pem'), keyFile: file('key.pem'), folder: identity.dir }
      const settings = {
        'bootstrap.servers': servers.join(),
        ...librdkafkaSettings({ mechanism: 'certificate', ...files })
      }
      const script = join(import.meta.dirname, '../../system/kafka-clients/python/confluent_circulate.py')
      return startProgram(t, [interpreter, script, JSON.stringify(settings), ...rest])
    }
    identity.keystore(password)
    writeFileSync(
      file('properties'),
      `bootstrap.servers=${servers.join()}\nsecurity.protocol=SSL\n` +
        `ssl.truststore.type=PEM\nssl.truststore.location=${paths.ca}\n` +
        `ssl.keystore.type=PKCS12\nssl.keystore.location=${file('store.p12')}\nssl.keystore.password=${password}\n`
    )
    return startProgram(t, [
      'java',
      '-Xmx128m',
      ...lightJavaFlags,
      '-cp',
      classpath,
      'Circulate',
      file('properties'),
      ...rest
    ])
  }
  const goesOn = async (step: string): Promise<void> => {
    await Promise.all([shop.goesOn(), ...running.values().map(async program => await program.goesOn(isShort ? 3 : 30))])
    t.pass(`the load goes on: ${step}`)
  }
  const deploy = async (identities: Record<string, Issued>, step: string): Promise<void> => {
    await shop.deploy(() => sdkOptions(identities.sdk!))
    for (const name of foreignClients) {
      await running.get(name)?.stop(name)
      running.set(name, start(name, identities[name]!))
    }
    await goesOn(step)
  }
  const areRefused = async (identities: Record<string, Issued>, code: string): Promise<void> => {
    const first = brokers.slice(0, 1)
    const programs = foreignClients.map(name => start(name, identities[name]!, first))
    await using client = new RingMQ({ ...sdkOptions(identities.sdk!), brokers: first, timeout: 2000 })
    await until(async () => {
      if (await client.admin().listTopics().then(() => true, () => false)) throw new Error('the SDK has logged in')
      await sleep(1000)
      const audit = await folder.getText({ address: first[0]! }, '/api/v1/audit?event=login')
      return Object.values(identities).every(({ serial }) => audit.includes(`(${code}): serial ${serial}`))
    }, `the audit log has ${code} for every client`)
    for (const { kill } of programs) kill()
    t.same(programs.map(({ rounds }) => rounds), [0, 0], `all three clients are refused with ${code}`)
  }
  /** In a full round the brokers' files differ for a while, as on real hosts. */
  const distribute = async (step: string, served: Issued): Promise<void> => {
    const due = [served.serial, ...readCertificates(paths.brokerCa).map(({ serialNumber }) => serialNumber)].join()
    for (const { index } of cluster.nodes) {
      cpSync(paths.brokerDir, copyOf(index), { recursive: true })
      if (isShort && index < brokers.length - 1) continue
      await until(async () => {
        await sleep(1000)
        // A broker that has read a file in the middle of the copy reports a fault until its next look.
        const { stdout } = await commandLine(t, true)('security', 'status', '--json', '--profile', paths.profile)
        return (JSON.parse(stdout) as BrokerSecurity[]).filter(status =>
          'certificates' in status &&
          status.certificates.filter(({ file }, at) => at === 0 || file === 'ca.pem').map(c => c.serial).join() === due
        ).length > index
      }, `the brokers have the files of ${step}`)
    }
    await goesOn(step)
  }

  for (const path of [paths.caKey, paths.brokerCert, paths.brokerKey]) rmSync(path)
  for (const path of [paths.ca, paths.brokerCa]) writeFileSync(path, old.ca)
  put('keystore.p12', old.broker.keystore(password))
  put('key.password', `${password}\n`)
  put('crl.pem', old.lists)
  for (const { index } of cluster.nodes) cpSync(paths.brokerDir, copyOf(index), { recursive: true })
  await startAll(cluster)
  await untilSecured(cluster, folder)
  const admin = { brokers, ...folder.login() }
  await Shop.createTopic(admin)
  await using client = new RingMQ(admin)
  for (const name of foreignClients) await client.admin().createTopic({ name, partitions: 3, replicas: 3 })
  await until(async () => await client.admin().getGroupInfo('java').then(() => true, () => false))
  await deploy(old.valid, 'the old CA')
  await areRefused(old.revoked, 'CERT_REVOKED')

  writeFileSync(join(home, 'new-ca.pem'), next.ca)
  await ringmq('security', 'rotate-ca', dir, 'add', '--ca', join(home, 'new-ca.pem'))
  put('crl.pem', next.lists, 'a')
  await distribute('add', old.broker)
  await deploy(next.valid, 'the clients have new certificates')
  put('keystore.p12', next.broker.keystore(password))
  await ringmq('security', 'rotate-ca', dir, 'swap')
  await distribute('swap', next.broker)
  await ringmq('security', 'rotate-ca', dir, 'remove')
  await distribute('remove', next.broker)
  if (!isShort) {
    await deploy(next.valid, 'the clients trust only the new CA')
    await areRefused(next.revoked, 'CERT_REVOKED')
  }
  await using outdated = new RingMQ({ ...sdkOptions(old.valid.sdk!), timeout: 1000 })
  await t.rejects(outdated.admin().listTopics(), { name: 'ConnectionError' }, 'a certificate of the old CA is refused')
  t.comment(await ringmq('security', 'status', '--profile', paths.profile))
  for (const [name, program] of running) await program.stop(name)
  await shop.check(t, sdkOptions(next.valid.sdk!))
  t.same(shop.errors.map(String), [], 'no call of the SDK has failed')
}
