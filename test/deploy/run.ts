/**
 * `node test/deploy/run.ts compose | helm | systemd` runs the commands and settings that a deployment renders, as plain
 * processes in network namespaces of this run, and uses the brokers from inside and outside.
 */
import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseAllDocuments } from 'yaml'
import { projectRoot } from '../../bench/harness.ts'
import { runProgram, Server } from '../../bench/process-stats.ts'
import { RingMQ, type RingMQOptions } from '../../src/client/index.ts'
import { enterNamespaces, isInside, NamespaceNetwork } from '../cluster/namespaces.ts'
import { SecurityFolder } from '../security/kit.ts'
import { Container, type ContainerSpec, ringmq } from './container.ts'
import { chart, deployRoot, run } from './tools.ts'

const trials = { compose, helm, systemd }
const name = process.argv[2] as keyof typeof trials

if (!isInside()) {
  const outcome = await enterNamespaces([import.meta.filename, name])
  if (typeof outcome === 'string') console.log(`refused: ${outcome}`)
  process.exit(typeof outcome === 'string' ? 0 : outcome)
}
const root = mkdtempSync(join(tmpdir(), 'ringmq-deploy-'))
const network = await NamespaceNetwork.open(3)
await trials[name]()
rmSync(root, { recursive: true })
console.log(`${name} works`)
process.exit(0)

async function compose (): Promise<void> {
  const file = join(deployRoot, 'compose/compose.yaml')
  const { services } = JSON.parse((await run('docker-compose', '--file', file, 'config', '--format', 'json')).stdout)
  const specs = Object.entries<any>(services).map(([service, { environment, volumes, ports, healthcheck }]) => ({
    hostNames: [service],
    env: environment,
    mounts: Object.fromEntries(volumes.map(({ target }: any) => [target, {}])),
    published: Object.fromEntries(ports.map(({ published, target }: any) => [published, target])),
    probe: /http:[^']+/.exec(healthcheck.test.at(-1))![0]
  }))
  const containers = await Container.startAll(specs, root, network)
  const [command, ...words] = [
    ...network.wrapper(0),
    process.execPath,
    ...services['broker-1'].healthcheck.test.slice(2)
  ]
  await run(command!, ...words)
  await exchange({ brokers: 'localhost:9092' }, { brokers: 'broker-1:9092' })
  const brokers = await (await fetch('http://localhost:9092/api/v1/brokers')).json() as any
  assert.equal(brokers.items.length, 3)
  assert.equal((await fetch('http://localhost:9093/ui')).status, 200)
  await Promise.all(containers.map(async container => await container.stop()))
}

async function helm (): Promise<void> {
  const addresses = [31_090, 31_091, 31_092].map(port => `localhost:${port}`)
  const values = [`outside.addresses={${addresses}}`, 'outside.type=NodePort', 'metrics.enabled=true']
  const { stdout } = await run(
    'helm',
    'install',
    '--dry-run=client',
    '--output',
    'json',
    'mq',
    chart,
    '--set',
    `${values}`
  )
  const { manifest, info: { notes } } = JSON.parse(stdout)
  const init = /^ *ringmq( security init .*)/m.exec(notes)![1]
  await runProgram('sh', ['-c', `"$@"${init}`, 'sh', ...ringmq], { cwd: root, withinMs: 120_000 })
  const security = new SecurityFolder(join(root, 'security'))
  const [, secretName, secretFolder] = /create secret generic (\S+) --from-file=(\S+)/.exec(notes)!
  const specs = podsOf(parseAllDocuments(manifest).map(document => document.toJS()), {
    [secretName!]: filesOf(join(root, secretFolder!))
  })
  const containers = await Container.startAll(specs, root, network)
  const inside = /Clients in Kubernetes connect to (\S+)\.$/m.exec(notes)![1]!
  // A rolling update waits only for each pod's readiness.
  await exchange({ brokers: addresses, ...security.login() }, { brokers: inside, ...security.login() }, async () => {
    for (const container of containers.toReversed()) {
      await container.stop()
      await container.start()
    }
  })
  assert.equal((await security.getJson({ address: inside }, '/api/v1/brokers') as any).items.length, 3)
  const metrics = `http://${specs[0]!.hostNames[0]}:9100/metrics`
  assert.match(await (await fetch(metrics)).text(), /User:prometheus/, 'the port has no rights until it gets its role')
  await Promise.all(containers.map(async container => await container.stop()))
}

/** Resolves the references between the chart's objects, as Kubernetes would. */
function podsOf (objects: any[], secrets: Record<string, Record<string, string>>): ContainerSpec[] {
  const all = (kind: string) => objects.filter(object => object.kind === kind)
  const [{ metadata: { name: set }, spec: { replicas, serviceName, template } }] = all('StatefulSet')
  const [{ args, env, ports, volumeMounts, readinessProbe: { httpGet } }] = template.spec.containers
  const portOf = (name: string): number => ports.find((port: any) => port.name === name).containerPort
  const filesIn = ({ configMap, secret }: any = {}) =>
    configMap
      ? all('ConfigMap').find(map => map.metadata.name === configMap.name).data
      : secret
      ? secrets[secret.secretName]
      : {}
  return Array.from({ length: replicas }, (_, index) => {
    const pod = `${set}-${index}`
    const labels = { ...template.metadata.labels, 'statefulset.kubernetes.io/pod-name': pod }
    const services = all('Service')
      .filter(({ spec }) => Object.entries(spec.selector).every(([label, value]) => labels[label] === value))
    const variables = Object.fromEntries(env.map(({ name, value = pod }: any) => [name, value]))
    return {
      hostNames: [`${pod}.${serviceName}`, ...services.map(({ metadata }) => metadata.name)]
        .map(name => `${name}.default.svc.cluster.local`),
      args: args.map((word: string) => word.replace(/\$\((\w+)\)/g, (_, name: string) => variables[name])),
      env: variables,
      mounts: Object.fromEntries(volumeMounts.map(({ name, mountPath }: any) => [
        mountPath,
        filesIn(template.spec.volumes.find((volume: any) => volume.name === name))
      ])),
      published: Object.fromEntries(
        services.flatMap(({ spec }) => spec.ports).filter(port => port.nodePort)
          .map(({ nodePort, targetPort }) => [nodePort, portOf(targetPort)])
      ),
      probe: `http://pod:${portOf(httpGet.port)}${httpGet.path}`
    }
  })
}

function filesOf (folder: string): Record<string, string> {
  return Object.fromEntries(readdirSync(folder).map(name => [name, readFileSync(join(folder, name), 'utf8')]))
}

/** Runs the unit's command, which needs the `dist` that `npm ci` builds. */
async function systemd (): Promise<void> {
  await run(ringmq[0]!, ...ringmq.slice(1), 'security', 'init', join(root, 'init'), 'localhost')
  const security = new SecurityFolder(join(root, 'init'))
  const read = (name: string): string =>
    readFileSync(join(deployRoot, 'systemd', name), 'utf8')
      .replaceAll('/opt/ringmq', projectRoot)
      .replace('/etc/ringmq/security', security.paths.brokerDir)
      .replace(/\/(etc|var\/\w+)\/ringmq/g, (_, folder: string) => join(root, folder === 'etc' ? '' : folder))
      .replace('broker-1.example.net', 'localhost')
  for (const name of ['ringmq.service', 'broker.yaml']) writeFileSync(join(root, name), read(name))
  // It reports an unknown key or value only as a warning.
  assert.doesNotMatch((await run('systemd-analyze', 'verify', join(root, 'ringmq.service'))).stderr, /ringmq\.service/)
  const [command, ...args] = /^ExecStart=(.*)/m.exec(read('ringmq.service'))![1]!.split(' ')
  const broker = await Server.start(
    { name: 'ringmq', command: command!, args, logFile: join(root, 'output') },
    async () => (await fetch('http://127.0.0.1:9092/ready')).ok
  )
  assert.match(await security.getText({ address: 'localhost:9092' }, '/ui'), /<html/)
  assert.equal((await security.getJson({ address: 'localhost:9092' }, '/api/v1/brokers') as any).items.length, 1)
  await broker.stop()
}

/** Writes through one listener, also during `meanwhile`, and reads every message once through the other. */
async function exchange (writing: RingMQOptions, reading: RingMQOptions, meanwhile = async () => {}): Promise<void> {
  const [writer, reader] = [new RingMQ(writing), new RingMQ(reading)]
  await writer.admin().createTopic({ name: 'orders', partitions: 3 })
  const { partitions } = await writer.admin().getTopicInfo('orders')
  assert.deepEqual(partitions.map(({ replicas }) => replicas.length), [3, 3, 3])
  const producer = writer.producer()
  const sent: string[] = []
  const progress = { isOver: false }
  const sending = (async () => {
    while (sent.length < 10 || (!progress.isOver && sent.length < 10_000)) {
      const value = String(sent.length)
      await producer.send({ topic: 'orders', key: value, value })
      sent.push(value)
      await new Promise(resolve => setTimeout(resolve, 50))
    }
  })()
  await Promise.all([sending, meanwhile().then(() => Object.assign(progress, { isOver: true }))])
  const read: string[] = []
  for await (const { value } of reader.reader({ topic: 'orders', from: 'earliest' })) {
    if (read.push(String(value)) === sent.length) break
  }
  assert.deepEqual(read.toSorted(), sent.toSorted())
  await Promise.all([writer.close(), reader.close()])
}
