/** The chart does what its values say, and keeps a mistake in them away from running brokers. */
import { once } from 'node:events'
import { cpSync, globSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { basename, join } from 'node:path'
import t from 'tap'
import { parse, parseAllDocuments } from 'yaml'
import { loadConfig } from '../../../src/config/config.ts'
import { runProgram } from '../../support/process-stats.ts'
import { ringmq } from './container.ts'
import { chart, needs, run } from './tools.ts'

const folder = t.testdir()
const withHelm = needs('helm')
const backup = { schedule: '@daily', claim: 'backups' }
const mistyped = { config: { log: { retention_ms: '7 dayz' } } }

async function helm (values: object, ...args: string[]): Promise<string> {
  const path = join(folder, 'values.json')
  writeFileSync(path, JSON.stringify(values))
  return (await run('helm', ...args, '--namespace=shop', `--values=${path}`)).stdout
}

function objectsIn (manifest: string) {
  const objects = parseAllDocuments(manifest).map(document => document.toJS())
  const all = (kind: string): any[] => objects.filter(object => object.kind === kind)
  const pod = all('StatefulSet')[0].spec.template
  const mapOf = ({ spec }: any): any => {
    const { name } = spec.volumes.find(({ name }: any) => name === 'config').configMap
    return all('ConfigMap').find(({ metadata }) => metadata.name === name)
  }
  return { objects, all, pod, mapOf, map: mapOf(pod) }
}

async function install (values: object) {
  const { manifest, info } = JSON.parse(await helm(values, 'install', '--dry-run=client', '--output=json', 'mq', chart))
  return { ...objectsIn(manifest), notes: info.notes as string }
}

/** Returns the values for which the chart refuses an installation. */
const refusedOf = async (values: object) =>
  await install(values).then(
    () => [],
    ({ message }: Error) => message.split('look mistaken:')[1]!.match(/(?<=^ {2})\S+/gm)
  )

t.test('values that would be ignored are refused', withHelm, async t => {
  const slips = {
    fullnameOverride: 'queue',
    replicaCount: 5,
    backup: { shedule: '@hourly', resources: { limit: {} } },
    metrics: { port: 1 },
    storage: { storageClassName: 'fast' },
    topologySpreadConstraints: 'zone'
  }
  t.strictSame(await refusedOf({ global: { team: 'shop' } }), [])
  t.strictSame(await refusedOf(slips), [
    'backup.shedule',
    'fullnameOverride',
    'metrics.port',
    'replicaCount',
    'storage.storageClassName',
    'topologySpreadConstraints',
    'backup.resources.limit'
  ])
  await t.rejects(install({ config: { data_dir: '/other' } }), /config.data_dir is overridden/)
})

t.test('values that look mistaken are refused, and their proper forms are not', withHelm, async t => {
  const refused = await refusedOf({
    jobs: { enabled: 'false' },
    metrics: { enabled: 'false' },
    archive: { store: 'bucket/archive' },
    backup: { store: 's3://bucket/backups' },
    resources: { limits: { memory: '512Mi' } },
    config: { listeners: [{ name: 'outside', auth: ['certificate'] }] },
    extraEnv: { TZ: 'UTC' }
  })
  t.strictSame(refused, [
    'backup.store',
    'extraEnv',
    'jobs.enabled',
    'metrics.enabled',
    'archive.store',
    'resources.limits.memory',
    'config.listeners'
  ])
  const proper = await refusedOf({
    metrics: { enabled: 'true' },
    archive: { store: '/archive/other', claim: 'archive' },
    backup: { store: 's3://bucket/backups', schedule: '@daily', resources: { limits: null } },
    resources: { requests: { memory: 1.5 * 2 ** 30 }, limits: { memory: '1.5Gi' } },
    config: { listeners: [{ name: 'outside', bind: '0.0.0.0:9000' }] }
  })
  t.strictSame(proper, [])
})

t.test('a schedule makes backups required, and their key displaces no role of the archive', withHelm, async t => {
  const { map, pod } = await install({
    backup: { schedule: '@daily', store: 's3://backups', storeSecret: 'keys' },
    archive: { store: 's3://history' },
    restore: { backup: 'a' },
    config: { alerts: { backup_age: '3d' } }
  })
  t.strictSame(parse(map.data['mq-ringmq-0.yaml']).alerts, { backup_age: '3d', backup_required: true })
  t.equal(pod.spec.containers[0].envFrom, undefined)
})

t.test('pods take the usual fields, and keep the labels that select them', withHelm, async t => {
  const spread = { maxSkew: 1, topologyKey: 'zone', whenUnsatisfiable: 'DoNotSchedule' }
  const extraEnv = [{ name: 'NO_PROXY', value: '.svc' }]
  const { pod, all } = await install({
    podLabels: { account: 12_345_678, 'app.kubernetes.io/name': 'other' },
    priorityClassName: 'high',
    topologySpreadConstraints: [spread],
    backup: { ...backup, extraEnv, podAnnotations: { owner: 'anna' } }
  })
  const job = all('CronJob')[0].spec.jobTemplate.spec.template
  for (const [name, { metadata, spec }] of Object.entries({ ringmq: pod, 'ringmq-backup': job })) {
    t.equal(metadata.labels.account, '12345678')
    t.equal(metadata.labels['app.kubernetes.io/name'], name)
    t.equal(spec.priorityClassName, 'high')
  }
  t.strictSame(pod.spec.topologySpreadConstraints, [{ ...spread, labelSelector: all('StatefulSet')[0].spec.selector }])
  t.strictSame(job.spec.containers[0].env, extraEnv)
  t.strictSame(job.metadata.annotations, { owner: 'anna' })
})

t.test("an entry of config.listeners changes the chart's listener of that name", withHelm, async t => {
  const outside = { name: 'outside', auth: ['certificate'], proxies: ['10.0.0.0/8'] }
  const metrics = { name: 'metrics', auth: ['plain'] }
  const jobs = { name: 'jobs', proxies: ['10.0.0.0/8'] }
  const other = { name: 'other', bind: '0.0.0.0:9000' }
  const { map } = await install({
    outside: { addresses: ['a:1', 'b:1', 'c:1'] },
    metrics: { enabled: true },
    jobs: { enabled: true, principal: 'User:worker' },
    config: { listeners: [{ ...outside, advertised: 'all:1' }, metrics, jobs, other] }
  })
  const text = map.data['mq-ringmq-1.yaml']
  t.strictSame(parse(text).listeners, [
    other,
    { ...outside, bind: '0.0.0.0:19092', advertised: 'b:1' },
    { ...metrics, bind: '0.0.0.0:9100', protocol: 'http' },
    { ...jobs, bind: '0.0.0.0:11300', protocol: 'jobs', tls: 'off', principal: 'User:worker' }
  ])
  t.doesNotThrow(() => loadConfig({ file: { name: 'broker.yaml', text } }))
})

t.test('a key without a value keeps its default', withHelm, async t => {
  const plain = await install({})
  const sections = ['config', 'image', 'security', 'jobs', 'rack', 'archive', 'backup', 'restore', 'outside', 'metrics']
  const emptied = (keys: string[]) => Object.fromEntries(keys.map(key => [key, null]))
  t.strictSame(await install(emptied([...sections, 'storage', 'replicas', 'clusterDomain'])).then(shown), shown(plain))
  const defaults = parse(readFileSync(join(chart, 'values.yaml'), 'utf8'))
  const inner = [...sections.slice(1), 'storage'].map(key => [key, emptied(Object.keys(defaults[key]))])
  t.strictSame(await install(Object.fromEntries(inner)).then(shown), shown(plain))

  /** The hash of the settings tells an absent value from an empty one. */
  function shown ({ objects, notes }: typeof plain): string {
    return JSON.stringify([objects, notes]).replaceAll(/\b[0-9a-f]{10,}\b/g, 'HASH')
  }
})

t.test('the probes and Services follow the ports in config', withHelm, async t => {
  const config = { bind_port: 9192, jobs_port: 11_400, raft_addr: '0.0.0.0:7100' }
  const { pod, map, all } = await install({ config, security: { mode: 'off' } })
  const { config: read } = loadConfig({ file: { name: 'broker.yaml', text: map.data['mq-ringmq-0.yaml'] } })
  const { ports, startupProbe, readinessProbe, livenessProbe } = pod.spec.containers[0]
  const numbers = Object.fromEntries(ports.map(({ name, containerPort }: any) => [name, containerPort]))
  t.strictSame(numbers, { kafka: read.bindPort, jobs: read.jobsPort, brokers: 7100 })
  t.equal(numbers[startupProbe.tcpSocket.port], config.bind_port)
  t.equal(numbers[readinessProbe.httpGet.port], config.bind_port)
  t.match(livenessProbe.exec.command.at(-1), `127.0.0.1:${config.bind_port}/health`)
  for (const address of [read.advertisedRaftAddr, ...read.discoveryEndpoints]) t.match(address, /:7100$/)
  t.match(all('Service').map(({ spec }) => spec.ports), [
    [{ port: 9092, targetPort: 'kafka' }, { port: 11_300, targetPort: 'jobs' }],
    [{ port: config.bind_port }, { port: 7100 }]
  ])
  await t.rejects(install({ config: { bind_port: 0 } }), /config.bind_port is 0/)
})

t.test('the certificate of the notes covers every name of the Service', withHelm, async t => {
  t.strictSame(/security init security (.*)/.exec((await install({})).notes)![1]!.split(' '), [
    'mq-ringmq.shop.svc.cluster.local',
    'mq-ringmq.shop.svc',
    'mq-ringmq.shop',
    'mq-ringmq',
    "'*.mq-ringmq-brokers.shop.svc.cluster.local'"
  ])
})

t.test('the liveness probe asks the broker, whatever the proxy variables say', withHelm, async t => {
  const asked: string[] = []
  const serve = async (name: string) => {
    const server = createServer((_, response) => response.writeHead(503).end()).on('connection', () => asked.push(name))
    await once(server.listen(0, '127.0.0.1'), 'listening')
    t.teardown(() => server.close())
    return { server, address: `127.0.0.1:${(server.address() as AddressInfo).port}` }
  }
  const [broker, proxy] = [await serve('broker'), await serve('proxy')]
  const [, ...args]: string[] = (await install({})).pod.spec.containers[0].livenessProbe.exec.command
  const probe = async () =>
    await runProgram(process.execPath, args.map(word => word.replace('127.0.0.1:9092', broker.address)), {
      withinMs: 120_000,
      env: { http_proxy: `http://${proxy.address}`, no_proxy: '.svc', NODE_USE_ENV_PROXY: '1' }
    })
  await probe()
  t.strictSame(asked, ['broker'])
  broker.server.on('connection', socket => socket.destroy())
  await t.rejects(probe(), /ECONNRESET|EPIPE/)
})

t.test('an upgrade of running brokers', withHelm, async t => {
  // This copy of the chart looks objects up in the value `global`, instead of asking an API server. As for a
  // deployer with few rights, the lookup of a kind that the chart does not create fails.
  const copy = join(folder, 'chart')
  cpSync(chart, copy, { recursive: true })
  for (const path of globSync(join(copy, 'templates/*'))) {
    writeFileSync(path, readFileSync(path, 'utf8').replaceAll('lookup "', 'index $.Values.global "'))
  }
  const before = await install({})
  const upgrade = async (values: object, status = {}, from: ReturnType<typeof objectsIn> = before) => {
    const set = {
      ...from.all('StatefulSet')[0],
      status: { replicas: 3, readyReplicas: 3, updatedReplicas: 3, ...status }
    }
    const global = {
      'apps/v1': { StatefulSet: { shop: { 'mq-ringmq': set } } },
      v1: { ConfigMap: { shop: Object.fromEntries(from.all('ConfigMap').map(map => [map.metadata.name, map])) } }
    }
    return objectsIn(await helm({ ...values, global }, 'template', '--is-upgrade', 'mq', copy))
  }
  const check = async ({ all, mapOf }: ReturnType<typeof objectsIn>) => {
    const pod = all('Job')[0].spec.template
    for (const [name, text] of Object.entries<string>(mapOf(pod).data)) writeFileSync(join(folder, name), text)
    const args = pod.spec.containers[0].args.map((word: string) => word.replace('/etc/ringmq/config', folder))
    return await run(ringmq[0]!, ...ringmq.slice(1), ...args)
  }

  const changed = await upgrade(mistyped)
  const fileOf = ({ pod }: typeof changed): string =>
    basename(pod.spec.containers[0].args[2]).replace('$(POD_NAME)', 'mq-ringmq-0')
  t.hasStrict(changed.map.data, before.map.data, 'a pod that the rollout has not reached keeps its settings')
  t.match(changed.map.data[fileOf(changed)], '7 dayz', 'a new pod gets the new ones')
  t.equal(changed.map.metadata.name, before.map.metadata.name, 'Helm need not delete a ConfigMap')
  t.not((await install(mistyped)).map.metadata.name, before.map.metadata.name, 'without lookups, the name changes')
  t.strictSame(changed.all('Job'), [], 'the deployer needs no right to run jobs')
  const other = { config: { threads: 1 } }
  const halted = await upgrade(other, { updatedReplicas: 1 }, changed)
  t.hasStrict(halted.map.data, before.map.data, 'the settings outlast a further upgrade during the rollout')
  t.equal(Object.keys((await upgrade(other, {}, halted)).map.data).length, 3, 'and go after it')

  const strictly = async (values: object, status = {}) => await upgrade({ ...values, strict: true }, status)
  await t.rejects(check(await strictly(mistyped)), /log.retention_ms.*7 dayz/, 'the check refuses a mistake first')
  t.match((await check(await strictly({ extraArgs: ['--lower-security', '--threads=1'] }))).stdout, 'is a valid')
  t.strictSame((await strictly({})).objects, before.objects, 'unchanged settings need no check and no further files')
  t.strictSame(
    (await strictly(mistyped, { readyReplicas: 0 })).all('Job'),
    [],
    'nor is there one while no broker serves'
  )
})
