/** Runs the chart's pod from the objects that Helm renders, without Kubernetes' servers, and replaces it once. */
import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseAllDocuments } from 'yaml'
import { SecurityFolder } from '../../security/kit.ts'
import { projectRoot } from '../../support/folders.ts'
import { until } from '../../support/until.ts'
import { runPasted } from '../../system/deploy/container.ts'
import { chart, run } from '../../system/deploy/tools.ts'
import { Load } from './load.ts'
import { serveNames } from './node/dns.ts'
import { Image } from './node/image.ts'
import { enterNode, nodeAddress, serviceRange } from './node/network.ts'
import { Objects } from './node/objects.ts'
import { Pod } from './node/pod.ts'
import { Services } from './node/services.ts'
import { Volumes } from './node/volumes.ts'

await enterNode()
const outside = 'localhost:31090'
const values = `replicas=1,config.threads=1,metrics.enabled=true,outside.type=NodePort,outside.addresses={${outside}}`
const { stdout } = await run('helm', 'install', '--dry-run=client', '--output=json', 'mq', chart, `--set=${values}`)
const { manifest, info: { notes } } = JSON.parse(stdout)
await runPasted(/^ +ringmq security init .*/m.exec(notes)![0])
const security = new SecurityFolder('security')
const objects = store([
  ...parseAllDocuments(manifest).map(document => document.toJS()),
  secretOfNotes(),
  { kind: 'PersistentVolumeClaim', metadata: { name: 'data', uid: 'data' } }
])
const pods: Pod[] = []
const services = new Services(objects, () => pods.slice(-1))
services.sync()
await serveNames(nodeAddress[4], name => services.addressesOf(name))

const first = await startPod()
const status = await first.container!.exec(['cat', '/proc/1/cmdline', '/proc/1/status'])
assert.match(status, /\0broker\0/, 'the broker is process 1')
assert.match(status, /^Uid:\t1000\t/m)
assert.match(status, /^CapBnd:\t0+$/m)
await assert.rejects(first.container!.exec(['touch', '/file']), /Read-only file system/)
await until(async () => await first.passes('livenessProbe'))
const metrics = await fetch(`http://${first.address}:9100/metrics`)
assert.match(await metrics.text(), /User:prometheus/, 'the port has no rights until it gets its role')
const load = await Load.once({ brokers: outside, ...security.login() })
await first.delete()
assert.deepEqual(first.exitCodes, [0], 'SIGTERM stops the broker cleanly')

const second = await startPod()
const inside = /Clients in Kubernetes connect to (\S+)\.$/m.exec(notes)![1]!
await load.check({ brokers: inside, ...security.login() })
const { items } = await security.getJson({ address: inside }, '/api/v1/brokers') as any
assert.equal(items.length, 1, "the console's process runs in the pod")
await second.delete()
console.log('the pod works')
process.exit(0)

function secretOfNotes (): object {
  const [, name, folder] = /create secret generic (\S+) --from-file=(\S+)/.exec(notes)!
  const files = readdirSync(folder!).map(file => [file, readFileSync(join(folder!, file), 'base64')])
  return { kind: 'Secret', metadata: { name }, data: Object.fromEntries(files) }
}

/** Adds the fields that an API server would. */
function store (all: readonly any[]): Objects {
  const stored = new Objects()
  for (const [index, object] of all.entries()) {
    object.metadata.namespace = 'default'
    if (object.kind === 'Service') object.spec.clusterIP ??= serviceRange.replace('0/24', String(index + 1))
    stored.set(object.kind, [...stored.all(object.kind), object])
  }
  return stored
}

/** Creates the pod as the StatefulSet's controller would, but with quicker probes, and resolves when it is ready. */
async function startPod (): Promise<Pod> {
  const { serviceName, template } = structuredClone(objects.all('StatefulSet')[0].spec)
  const { metadata, spec } = template
  Object.assign(metadata, { name: 'mq-ringmq-0', namespace: 'default', uid: String(pods.length) })
  metadata.labels['statefulset.kubernetes.io/pod-name'] = metadata.name
  spec.subdomain = serviceName
  spec.volumes.push({ name: 'data', persistentVolumeClaim: { claimName: 'data' } })
  for (const probe of ['startupProbe', 'readinessProbe']) spec.containers[0][probe].periodSeconds = 0.2
  const volumes = new Volumes(template, objects, process.cwd())
  assert(volumes.sync(), 'the chart and its notes create all that the pod mounts')
  const pod = new Pod(template, volumes, new Image(projectRoot), process.cwd())
  pods.push(pod)
  await until(() => pod.isReady || pod.exitCodes.length > 0)
  assert.deepEqual(pod.exitCodes, [], pod.log)
  return pod
}
