/**
 * `npm run trial kubernetes -- [PART...]` installs the chart in a real API server, whose controllers create the pods.
 * There is no kubelet, so their commands and probes run as plain processes, in network namespaces of this run.
 *
 * The parts are `values`, `probes`, `bucket` and `claim`, and all run by default. It needs the Helm and SeaweedFS
 * that `.ci/run` installs, and `micromamba create -p .peers/kubernetes -c conda-forge kubernetes-server
 * kubernetes-client etcd`. A failed run leaves its logs in the folder that it prints first.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { RingMQ, type RingMQOptions } from '../../../src/client/index.ts'
import { startSeaweed } from '../../backup/seaweed.ts'
import { enterNamespaces, isInside, NamespaceNetwork } from '../../support/namespaces.ts'
import { SecurityFolder } from '../../security/kit.ts'
import { until } from '../../support/until.ts'
import { type Hosts, ringmq, runPasted } from '../../system/deploy/container.ts'
import { run } from '../../system/deploy/tools.ts'
import { kubectl, list, startControlPlane } from './control-plane.ts'
import { commandsOf, Release } from './release.ts'

const parts: Record<string, () => Promise<void>> = { values, probes, bucket, claim }
const chosen = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(parts)
assert(chosen.every(name => name in parts), `the parts are ${Object.keys(parts).join(', ')}`)
const service = 'mq-ringmq.default.svc.cluster.local'
const messages = Array.from({ length: 1000 }, (_, index) => String(index))

if (!isInside()) {
  const outcome = await enterNamespaces([import.meta.filename, ...chosen])
  if (typeof outcome === 'string') throw new Error(`namespaces are not permitted here: ${outcome}`)
  process.exit(outcome)
}
const root = mkdtempSync(join(tmpdir(), 'ringmq-kubernetes-'))
console.log(root)
process.chdir(root)
const network = await NamespaceNetwork.open(4)
await startControlPlane()
console.log((await kubectl('version')).trim())
for (const name of chosen) {
  process.chdir(mkdtempSync(join(root, `${name}-`)))
  await parts[name]!()
  await kubectl('delete secrets --all')
  console.log(`${name} works`)
}
rmSync(root, { recursive: true, maxRetries: 3 })
process.exit(0)

/** Three secured brokers whose names have only IPv6 addresses, with the optional values. */
async function values (): Promise<void> {
  const release = new Release(await ipv6Hosts())
  const text = `
    userId: 1000680000
    security: { tlsSecret: issued }
    jobs: { enabled: true, principal: "User:worker" }
    metrics: { enabled: true }
    rack: { label: topology.kubernetes.io/zone }
    extraEnv: [{ name: RINGMQ_DEFAULT_REPLICATION_FACTOR, value: "2" }]
    config: { bind_addr: "::", threads: 1, http: { console: on } }`
  const outside = ['outside.type=NodePort', 'outside.addresses={localhost:31090,localhost:31091,localhost:31092}']
  const security = await followNotes(await release.apply(text, ...outside))
  await kubectl('create secret tls issued --cert=security/broker/cert.pem --key=security/broker/key.pem')
  await release.start()
  assert.equal(release.pods[0].spec.securityContext.runAsUser, 1_000_680_000)
  assert(await isLive(release, 0))
  await produce({ ...security.login(), brokers: 'localhost:31090' })
  assert.match(await asAdmin('topic create other'), /2 replicas/)
  const { items } = await security.getJson({ address: `${service}:9092` }, '/api/v1/brokers') as any
  assert.deepEqual(items.map(({ rack }: any) => rack).sort(), ['zone-0', 'zone-1', 'zone-2'])
  assert((await fetch(`http://${service}:9100/health`)).ok)

  await asAdmin('acl grant --user worker --role worker --tube default')
  const { ports } = (await list('services')).find(({ metadata }) => metadata.name === 'mq-ringmq').spec
  await until(async () => {
    const socket = connect(ports.find(({ name }: any) => name === 'jobs').port, service)
    socket.write('put 0 0 60 2\r\nhi\r\n')
    return String(await once(socket, 'data').finally(() => socket.destroy())).startsWith('INSERTED')
  })

  await release.apply(text, 'security.mode=off', 'extraArgs={--lower-security}')
  await release.start()
  await checkMessages()
  await release.destroy()
}

async function probes (): Promise<void> {
  const release = new Release(network)
  const security = await followNotes(await release.apply(''))
  await release.start()
  await produce(security.login())
  const [first, others] = [release.brokers[0]!, release.brokers.slice(1)]
  first.signal('SIGSTOP')
  assert(!await isLive(release, 0), 'a frozen broker fails')
  first.signal('SIGCONT')
  await Promise.all(others.map(async broker => await broker.stop('SIGKILL')))
  assert(await isLive(release, 0), 'a broker without a majority passes')
  await first.stop('SIGKILL')
  await first.start(async () => await hasStarted(release, network.places[0]!.host))
  assert(await isLive(release, 0), 'a broker that recovers alone passes as soon as its startup probe has')
  assert(!await first.isReady())
  await Promise.all(others.map(async broker => await broker.start()))
  await checkMessages(security.login())
  await release.destroy()
}

/** Backs up three secured brokers to S3, and restores them as the manual describes. */
async function bucket (): Promise<void> {
  const release = new Release(network)
  const seaweed = await startSeaweed()
  // The pods reach SeaweedFS through this proxy, which tries the startup probe of each broker that downloads.
  const startups: boolean[] = []
  const proxy = createServer(client => {
    async function* probing (chunks: AsyncIterable<Buffer>) {
      for await (const chunk of chunks) {
        if (chunk.toString('latin1', 0, 4) === 'GET ') startups.push(await hasStarted(release, client.remoteAddress!))
        yield chunk
      }
    }
    const server = connect(seaweed.port, '127.0.0.1')
    Promise.all([pipeline(client, probing, server), pipeline(server, client)]).catch(() => client.destroy())
  })
  await once(proxy.listen(9000, '10.77.0.2'), 'listening')
  const variables = Object.entries({ ...seaweed.env, AWS_ENDPOINT_URL: 'http://10.77.0.2:9000' })
  writeFileSync('bucket.env', variables.map(pair => pair.join('=')).join('\n'))

  const security = await followNotes(await release.apply(''))
  await release.start()
  await produce(security.login())
  await runPasted(commandsOf('Make backups').join('').replace('s3://backups/ringmq', seaweed.url))
  const id = await release.runBackup('now')

  startups.length = 0
  await release.restore(id, async () => {
    assert.deepEqual(new Set(startups), new Set([false]), 'the liveness probe does not begin during the download')
    assert(await isLive(release, 0))
    await checkMessages(security.login())
  })
  await release.destroy()
  await seaweed.close()
}

/** Backs up one broker without security to a claim, and restores the backup into three. */
async function claim (): Promise<void> {
  const release = new Release(network)
  const spec = { accessModes: ['ReadWriteMany'], resources: { requests: { storage: '1Gi' } } }
  const object = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name: 'backups' }, spec }
  writeFileSync('claim.json', JSON.stringify(object))
  await kubectl('create --filename claim.json')
  const text = `
    security: { mode: off }
    backup: { schedule: "@daily", claim: backups, extraArgs: [--json] }`
  await release.apply(text, 'replicas=1')
  await release.start()
  await produce()
  await kubectl('create job now --from=cronjob/mq-ringmq-backup')
  await release.restore(await release.runBackup('now'), checkMessages)
  await release.destroy()
}

/** Connects this process and the hosts of `network` by a bridge, and returns the hosts with their IPv6 addresses. */
async function ipv6Hosts (): Promise<Hosts> {
  await run('sh', '-ec', 'ip link add pods up type bridge; ip address add fd77::100/64 dev pods nodad')
  const places = network.places.map((_, index) => ({ host: `fd77::${index + 1}` }))
  for (const [index, { host }] of places.entries()) {
    const script = `
      "$@" ip link add e6 up type veth peer name pod${index} netns ${process.pid}
      "$@" ip address add ${host}/64 dev e6 nodad
      ip link set pod${index} master pods up`
    await run('sh', '-ec', script, 'sh', ...network.wrapper(index))
  }
  return { places, wrapper: index => network.wrapper(index) }
}

/** Runs the commands that Helm has printed for creating the brokers' Secret. */
async function followNotes (notes: string): Promise<SecurityFolder> {
  const commands = notes.match(/^ +(ringmq security init|kubectl .* create secret) .*/gm)!
  await runPasted(commands.join('\n'))
  return new SecurityFolder('security')
}

async function asAdmin (line: string): Promise<string> {
  return (await run(ringmq[0]!, ...ringmq.slice(1), ...line.split(' '), '--profile', 'security/profile.yaml')).stdout
}

async function isLive ({ brokers, pods }: Release, index: number): Promise<boolean> {
  return await brokers[index]!.passes(pods[index].spec.containers[0].livenessProbe.exec.command)
}

async function hasStarted ({ pods }: Release, host: string): Promise<boolean> {
  const [{ ports, startupProbe }] = pods[0].spec.containers
  const socket = connect(ports.find(({ name }: any) => name === startupProbe.tcpSocket.port).containerPort, host)
  return await once(socket, 'connect').then(() => true, () => false).finally(() => socket.destroy())
}

async function produce (options: Partial<RingMQOptions> = {}): Promise<void> {
  const client = new RingMQ({ brokers: service, ...options })
  await client.admin().createTopic({ name: 'orders', partitions: 3 })
  const producer = client.producer()
  await Promise.all(messages.map(async value => await producer.send({ topic: 'orders', key: value, value })))
  await client.close()
}

async function checkMessages (options: Partial<RingMQOptions> = {}): Promise<void> {
  const client = new RingMQ({ brokers: service, ...options })
  const late = setTimeout(() => assert.fail('messages are missing'), 120_000)
  const read: string[] = []
  for await (const { value } of client.reader({ topic: 'orders', from: 'earliest' })) {
    if (read.push(String(value)) === messages.length) break
  }
  clearTimeout(late)
  assert.deepEqual(read.toSorted(), messages.toSorted())
  await client.close()
}
